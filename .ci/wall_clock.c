/* Preloaded into a program, this moves its wall clock by SHIFT_S seconds, and no other clock.
 * Debian's faketime cannot do that: under it, Python's time.sleep fails, or its timed waits hang. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define ORIGINAL(function) ((typeof(&function))dlsym(RTLD_NEXT, #function))
/* Some thirty years. A monotonic clock counts from the computer's start, and never gets this far. */
#define UPTIME_S_MAX 1000000000

/* Asks the kernel itself, because dlsym allocates, and the browsers' allocators read the clock. */
int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, clock, now);
    if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) now->tv_sec += SHIFT_S;
    return result;
}

int gettimeofday(struct timeval *now, void *zone) {
    int result = syscall(SYS_gettimeofday, now, zone);
    if (result == 0) now->tv_sec += SHIFT_S;
    return result;
}

time_t time(time_t *copy) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (copy) *copy = now.tv_sec;
    return now.tv_sec;
}

/* The kernel compares a deadline with its own clock, which has not moved. */
static struct timespec for_kernel(struct timespec deadline) {
    if (deadline.tv_sec > UPTIME_S_MAX) deadline.tv_sec -= SHIFT_S;
    return deadline;
}

int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
    struct timespec moved = for_kernel(*deadline);
    return ORIGINAL(sem_timedwait)(semaphore, &moved);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
    struct timespec moved = for_kernel(*deadline);
    return ORIGINAL(pthread_cond_timedwait)(condition, mutex, &moved);
}
