/* One log, its lying owner, its witnesses and a reader. docs/reference/SIMULATOR.md says what this shows, and what not.
 *
 * The owner writes any tree of leaves. Then it asks any witness to cosign any state, in any order. At any moment it
 * may hand the tree to a reader, with any of the certificates. Liars cosign everything.
 *
 * A leaf's number also stands for the state that ends with it; 0 is the empty log. Sets are bit masks.
 * Names in brackets are the functions that are modelled. test_cosigning.py defines these:
 *
 *   LEAVES, ERAS          the bounds of the tree; at most 7 leaves
 *   AGENCIES, LIARS       the first LIARS agencies lie, and agency 0 is the owner; at most 8 agencies
 *   VERSIONS, V1, V2, V3  the agencies of each roster version
 *   REKEYED               the version that gives the owner a new root key, and so a final head; or 0
 *   RESTORED              the agency that may lose its cosignatures once; or 0
 *   OLD                   1 for the rules of release 0.2.0, which are modelled without final heads
 *   OF_WITNESSES or OF_READER    the claim to check
 */

#define ONE(i)          (1 << (i))
#define HAS(set, i)     ((set) >> (i) & 1)
#define ADD(set, i)     set = set | ONE(i)
#define COUNT(s)        (HAS(s, 0) + HAS(s, 1) + HAS(s, 2) + HAS(s, 3) + HAS(s, 4) + HAS(s, 5) + HAS(s, 6) + HAS(s, 7))
#define WHEN(test, act) if :: (test) -> act :: else fi
#define STEP            skip; d_step  /* Spin lets no loop exit straight into a d_step */

#define QUORUM(n)       (2 * (n) / 3 + 1)
#define LIARS_MAX(n)    ((n) < 4 -> 1 : ((n) - 1) / 3)
#define NEEDED(n)       ((n) - QUORUM(n) + (OLD -> 1 : LIARS_MAX(n)))  /* [contradicting_needed] */
#define MEMBERS(v)      ((v) == 1 -> V1 : ((v) == 2 -> V2 : V3))
#define SIZE(v)         count[MEMBERS(v)]
#define ONLY_DROPS(before, after) (!(MEMBERS(after) & ~MEMBERS(before)) && !(before < REKEYED && REKEYED <= after))
#define HAS_QUORUM(set) (count[signers & (set)] >= QUORUM(count[set]))
#define OTHERS(v)       count[signers & MEMBERS(v) & ~ONE(0) & ~ONE(witness)]

/* The tree. */
byte leaves;
byte parent[LEAVES + 1];
byte era[LEAVES + 1] = 1;
byte version[LEAVES + 1] = 1;  /* the roster version that is adopted after the leaf */
byte past[LEAVES + 1];         /* the leaf's history, with the leaf itself */
byte future[LEAVES + 1];       /* the leaves that continue it */
byte from_era[ERAS + 2];       /* the leaves of this era and all later ones */
byte under[VERSIONS + 1];      /* the leaves of each version */
byte pinning;                  /* the states that pin the new key of RESTORED */

#define ALL             from_era[1]
#define ERA_OF(s)       (from_era[era[s]] & ~from_era[era[s] + 1])
#define RIVALS(s)       (ALL & ~past[s] & ~future[s])
#define IS_OPENING(s)   (parent[s] == 0 || era[parent[s]] < era[s])
#define IS_NEWEST(s, set) (HAS(set, s) && !((set) & future[s] & ERA_OF(s)))

/* What version REKEYED says. */
byte final;
byte next_era;
byte voided;
byte beyond;
byte cut_off;

byte cosigned[AGENCIES];
byte certified;
bool is_restored;

/* The choices of one move. */
byte witness;
byte asked;
bool knows_vote;
byte anchor;
byte end;
byte choices;

/* A constant table, and values that live within one STEP. */
hidden byte count[256];
hidden int a, s, x, v, u, own, after, signers, remaining, held, ignored, dropped, against;
hidden int agrees, outvoted, voted_free, is_ok, split, split_in_version, standing, settled, is_forked;

/* Claims about witnesses. Those that begin with NO_ are expected to be false. */
#define UNIQUE_IN_VERSION  (!split_in_version)
#define UNIQUE             (!split)
#define NO_REPAIR          (!(outvoted && HAS(certified, asked)))
#define NO_REPAIR_BY_VOTE  (!(voted_free && HAS(certified, asked) && (certified & RIVALS(asked))))
#define NO_RETURN          (!(witness == RESTORED && is_restored))

/* Claims about the reader. */
#define LOST               (certified & ~cut_off & ~past[end])
#define KEPT_OR_FORKED     (is_forked || !(LOST || split))
#define KEPT               (KEPT_OR_FORKED && !(LOST & ~split))
#define SPLIT_NOT_VERIFIED (!split || is_forked || !HAS(certified, end))
#define NO_CLOSED_FORK     (is_forked || !RIVALS(end))

/* ---- The owner and the vote ---- */

/* Leaves are numbered level by level, and siblings by era and version. Every tree has such a numbering. */
#define RANK(s) ((parent[s] * ERAS + era[s]) * VERSIONS + version[s])

inline write_leaf() {
    leaves++;
    select(choices : parent[leaves - 1] .. leaves - 1);
    parent[leaves] = choices;
    select(choices : era[parent[leaves]] .. ERAS);
    era[leaves] = choices;
    select(choices : version[parent[leaves]] .. VERSIONS);
    version[leaves] = choices;
    if
    :: RESTORED -> ADD(pinning, leaves)
    :: !HAS(pinning, parent[leaves])
    fi;
    STEP {
        RANK(leaves - 1) <= RANK(leaves);
        past[leaves] = past[parent[leaves]] | ONE(leaves);
        for (s : 1 .. leaves - 1) { WHEN(HAS(past[leaves], s), ADD(future[s], leaves)) }
        for (s : 1 .. era[leaves]) { ADD(from_era[s], leaves) }
        ADD(under[version[leaves]], leaves);
        choices = 0;
        printf("leaf %d follows %d: era %d, version %d\n", leaves, parent[leaves], era[leaves], version[leaves])
    }
}

/* The vote may end the log anywhere. [RosterLimits, standing_of] */
inline vote() {
    select(final : 0 .. leaves);
    version[final] < REKEYED && era[final] < ERAS;
    select(next_era : era[final] + 1 .. ERAS);
    STEP {
        is_ok = true;
        for (s : 1 .. leaves) {
            if
            :: IS_OPENING(s) ->
                WHEN(era[s] > era[final] && (era[s] < next_era || version[s] < REKEYED), ADD(voided, s));
                WHEN(era[s] > 1 && version[parent[s]] < REKEYED && REKEYED <= version[s],
                     is_ok = is_ok && parent[s] == final && era[s] == next_era)  /* reconcile.final_head */
            :: else -> WHEN(HAS(voided, parent[s]), ADD(voided, s))
            fi;
            WHEN(era[s] == era[final] && count[past[s] & ERA_OF(s)] > count[past[final] & ERA_OF(s)], ADD(beyond, s))
        }
        cut_off = voided | (ALL & ~from_era[next_era] & ~past[final]);
        choices = !is_ok;
        printf("version %d ends the log at %d, next era %d\n", REKEYED, final, next_era)
    }
    choices == 0
}

/* ---- Certificates ---- */

inline find_signers(states) {
    signers = ONE(LIARS) - 1;
    for (a : LIARS .. AGENCIES - 1) { WHEN(cosigned[a] & (states), ADD(signers, a)) }
}

/* State s needs the quorums of the versions in its history, back to one that is certified. [_rosters_needed] */
inline check_transition() {
    after = version[s];
    v = after - 1;
    do
    :: v > 0 && !(certified & past[s] & under[after]) ->
        remaining = MEMBERS(v);
        for (u : v .. version[s] - 1) {  /* [_remaining] */
            WHEN(!OLD && ONLY_DROPS(u, u + 1), remaining = remaining & ~(MEMBERS(u) & ~MEMBERS(u + 1)))
        }
        if
        :: past[s] & under[v] ->
            is_ok = is_ok && (ONLY_DROPS(v, after) || HAS_QUORUM(MEMBERS(v)) || HAS_QUORUM(remaining));
            after = v
        :: else
        fi;
        v--
    :: else -> break
    od
}

inline certify() {
    certified = 0;
    for (s : 1 .. leaves) {
        find_signers(ONE(s));
        is_ok = SIZE(version[s]) > 1 && HAS_QUORUM(MEMBERS(version[s]));
        WHEN(is_ok, check_transition());
        WHEN(is_ok, ADD(certified, s))
    }
}

/* Finds the certified states that contradict each other, although no roster has cut them off. */
inline find_split() {
    split = 0;
    split_in_version = 0;
    for (s : 1 .. leaves) {
        against = (HAS(certified & ~cut_off, s) -> certified & ~cut_off & RIVALS(s) : 0);
        split = split | against;
        split_in_version = split_in_version | (against & under[version[s]])
    }
}

/* ---- An honest witness ----
 *
 * It knows each cosignature that would release it, but no fork, era or certificate that would make it refuse, apart from
 * what it has cosigned itself. It need not know the vote, unless the state adopts it, nor hold the final head.
 */

inline check_outvoted() {
#if OLD
    /* [is_given_up]. So that an attack is real, it may not show the witness a later era, or a fork of this one. */
    against = RIVALS(own) & from_era[era[own]] & (~from_era[era[asked]] | past[asked]);
    find_signers(against);
    agrees = OTHERS(version[own]) >= NEEDED(SIZE(version[own]));
#else
    /* [_is_outvoted] */
    dropped = past[own] & ~past[asked];
    x = own;
    do
    :: HAS(dropped, parent[x]) -> x = parent[x]
    :: else -> break
    od;
    against = RIVALS(x) & from_era[era[own]] & ~ignored;
    find_signers(against);
    for (v : 1 .. VERSIONS) {
        WHEN((dropped & under[v]) && HAS(MEMBERS(v), witness) && OTHERS(v) < NEEDED(SIZE(v)), agrees = false)
    }
#endif
    outvoted = agrees
}

/* [why_not_cosign] */
inline decide() {
    outvoted = false;
    voted_free = false;
    ignored = (knows_vote -> voided : 0);
    held = cosigned[witness] & ~ignored;
    agrees = !HAS(cosigned[witness], asked) && (is_restored || !HAS(pinning, asked));
    if
    :: witness == RESTORED && is_restored ->  /* [_check_first] */
        held = held & pinning;
        find_signers(ONE(asked));
        v = version[asked];
        agrees = agrees && HAS(pinning, asked) && (held || SIZE(v) <= 2 || OTHERS(v) >= NEEDED(SIZE(v)))
    :: else
    fi;
    WHEN(knows_vote && HAS(voided | beyond, asked), agrees = false);
    WHEN(held & from_era[era[asked] + 1], agrees = false);
    for (own : 1 .. leaves) {
        if
        :: agrees && IS_NEWEST(own, held) && HAS(RIVALS(asked), own) ->  /* [_is_released] */
            if
            :: knows_vote && era[own] < next_era && next_era <= era[asked] -> voted_free = true
            :: era[own] == era[asked] -> agrees = false
            :: else -> check_outvoted()
            fi
        :: else
        fi
    }
}

/* Witnesses that belong to the same versions are interchangeable, so they are kept sorted. A trace names their places. */
#define ROLE(a) (HAS(V1, a) + 2 * HAS(V2, a) + 4 * HAS(V3, a) + 8 * (a == RESTORED))

inline sort_witnesses() {
    for (a : witness .. AGENCIES - 2) {
        if
        :: ROLE(a) == ROLE(a + 1) && cosigned[a] > cosigned[a + 1] ->
            x = cosigned[a];
            cosigned[a] = cosigned[a + 1];
            cosigned[a + 1] = x
        :: else
        fi
    }
}

/* The owner also gets cosignatures on the era's earlier states, for which it could have asked first. */
inline cosign() {
    printf("witness %d, which has cosigned the set %d, cosigns %d\n", witness, cosigned[witness], asked);
    x = past[asked] & ERA_OF(asked) & (witness == RESTORED && is_restored -> pinning : ALL);
    cosigned[witness] = cosigned[witness] | x;
    certify();
#ifdef OF_WITNESSES
    find_split();
    assert(OF_WITNESSES);
#endif
    sort_witnesses()
}

inline ask_witness() {
    select(witness : LIARS .. AGENCIES - 1);
    select(asked : 1 .. leaves);
    if
    :: REKEYED -> knows_vote = true
    :: !REKEYED || version[asked] < REKEYED
    fi;
    STEP {
        decide();
        WHEN(agrees, cosign());
        witness = 0;
        asked = 0;
        knows_vote = false
    }
}

/* ---- The reader, who has all roster versions ---- */

#define KEEPS_FINAL(s) (!REKEYED || (past[s] & ~from_era[era[final] + 1]) == past[final])

/* Picks any last state in the highest era of `choices`, or 0 if there is none. Hashes and names break real ties. */
inline pick_highest(state) {
    select(state : 0 .. leaves);
    (choices -> IS_NEWEST(state, choices) && !(choices & from_era[era[state] + 1]) : state == 0)
}

/* The newest certified state of each branch, unless it is voted away. [standing_of] */
inline find_standing() {
    standing = 0;
    for (x : 1 .. leaves) {
        held = (!OLD && IS_NEWEST(x, ALL) -> certified & past[x] & ERA_OF(x) : 0);
        for (s : 1 .. x) { WHEN(IS_NEWEST(s, held) && !HAS(cut_off, s), ADD(standing, s)) }
    }
}

/* [_choose_log] */
inline find_candidates() {
    choices = 0;
    for (s : 1 .. leaves) { WHEN(!HAS(voided, s) && KEEPS_FINAL(s), ADD(choices, s)) }
    x = choices & (ONE(anchor) | future[anchor]);
    choices = (x -> x : choices)
}

/* [settled_era, _was_alone] */
inline find_settled() {
    settled = 0;
    for (s : 1 .. leaves) {
        is_ok = era[s] > 1 && SIZE(version[s]) == 1;
        for (x : 1 .. leaves) {
            WHEN(!OLD && IS_NEWEST(x, ALL & ~voided) && era[x] < era[s] && version[x] > version[s] && SIZE(version[x]) > 1,
                 is_ok = false)
        }
        is_ok = is_ok || (certified & (ONE(s) | future[s]) & ERA_OF(s));
        WHEN(is_ok && IS_OPENING(s) && HAS(past[end], s), settled = era[s])
    }
}

/* [status_of] */
inline find_open_fork() {
    is_forked = false;
    for (s : 1 .. leaves) {
        WHEN(IS_NEWEST(s, ALL) && !HAS(past[end] | voided | beyond, s),
             is_forked = is_forked || era[s] >= settled || (standing & past[s] & ERA_OF(s) & ~past[end]))
    }
}

inline read() {
    for (asked : 1 .. leaves) {
        if
        :: HAS(certified, asked) -> certified = certified & ~ONE(asked)
        :: true
        fi
    }
    STEP { find_standing(); choices = standing }
    pick_highest(anchor);
    STEP { find_candidates() }
    pick_highest(end);
    STEP {
        find_standing();
        find_settled();
        find_open_fork();
        find_split();
        printf("the reader has certificates of the set %d: the log ends at %d, forked: %d\n", certified, end, is_forked);
        assert(OF_READER)
    }
}

/* A choice that breaks a condition blocks, which ends that run. */
active proctype owner() {
    STEP { for (s : 0 .. 255) { count[s] = COUNT(s) } skip }
    do
    :: atomic { leaves < LEAVES -> write_leaf() }
    :: leaves > 0 -> break
    od;
    atomic {
        WHEN(REKEYED, vote());
        STEP { certify(); skip }
    }
    do
    :: atomic { LIARS < AGENCIES -> ask_witness() }
    :: atomic { RESTORED && !is_restored -> is_restored = true; printf("witness %d is restored\n", RESTORED) }
#ifdef OF_READER
    :: atomic { read(); break }
#endif
    od
}
