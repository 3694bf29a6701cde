// Fetches an address, and tries again while the node is busy or away.

/* global Problem -- problem.js */
/* exported fetched, fetchWith, parsedJson, presentStatus */

const ANSWER_MS = 30000;
// How long a request is retried, by HTTP status. An overload passes, but a node that is down may stay down.
const RETRY_FOR_MS = {429: 600000, 502: 60000, 503: 60000, 504: 60000};
const PAUSE_MAX_S = 30;
const NOT_RETRIED = ["node.undecided", "node.damaged"]; // these last until staff or the operator act
const AWAITS_REPAIR = ["forked", "restored", "new_era"]; // causes in a node's status

let send = null;
let awaitPause = null;

// The page must say how it sends a request, and how it waits before another try. `wait` ends after the promise that it gets.
function fetchWith(sender, wait) {
  send = sender;
  awaitPause = wait;
}

// A redirect is an error: it could lead to an address that no agency has signed.
function fetchedOnce(url, options) {
  const late = new Promise((_, reject) => setTimeout(reject, ANSWER_MS, new Problem("lost")));
  const asked = send(url, Object.assign({credentials: "omit", cache: "no-store", redirect: "error"}, options))
    .then(async (response) => ({response, body: new Uint8Array(await response.arrayBuffer())}))
    .catch(() => Promise.reject(new Problem("lost")));
  return Promise.race([asked, late]);
}

// Returns {response, body, mayBeDone}, and sends the same bytes again while the node is busy or away. `mayBeDone` says
// that the node may have carried out an earlier try: only a 429 rules that out. With its `node`, a request is not
// repeated while that node waits for a repair, which can take days.
async function fetched(url, options, node = null) {
  const since = {}; // when each status came first
  let mayBeDone = false;
  for (let tries = 1; ; tries++) {
    const {response, body} = await fetchedOnce(url, options).catch((problem) => {
      if (tries === 1) throw problem;
      return {response: new Response("", {status: 502}), body: new Uint8Array(0)}; // a full node closes connections
    });
    const retryForMs = RETRY_FOR_MS[response.status];
    if (!retryForMs || NOT_RETRIED.includes(parsedJson(body).code)) return {response, body, mayBeDone};
    if (parsedJson(body).code === "node.stopped") throw new Problem("stopped");
    const isReadOnly = node && parsedJson(body).code === "node.store";
    if (isReadOnly && AWAITS_REPAIR.includes((await presentStatus(node)).cause)) throw new Problem("stopped");
    since[response.status] = since[response.status] || Date.now();
    if (Date.now() - since[response.status] > retryForMs) throw new Problem("busy");
    mayBeDone = mayBeDone || response.status !== 429;
    await awaitPause(pause(response, tries));
  }
}

// Returns a node's status as it is now; {} without an answer.
function presentStatus({url}) {
  return fetchedOnce(url + "v1/status").then(
    ({body}) => parsedJson(body),
    () => ({})
  );
}

// Waits for Retry-After, or else backs off exponentially. Up to 50% of random jitter spreads the load.
function pause(response, tries) {
  const asked = Number(response.headers.get("Retry-After"));
  const seconds = Math.min(asked >= 1 ? asked : 2 ** tries, PAUSE_MAX_S);
  return new Promise((resolve) => setTimeout(resolve, seconds * (1000 + 500 * Math.random())));
}

function parsedJson(body) {
  try {
    return JSON.parse(new TextDecoder().decode(body)) || {};
  } catch (error) {
    return {};
  }
}
