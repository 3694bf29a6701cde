// Runs in a frame without an origin, and sends the page's requests to other nodes. It answers null if a request fails.
// A site that has opened the page can post to this frame too.

self.onmessage = ({source, data: [url, options], ports: [port]}) =>
  source === self.parent &&
  fetch(url, options)
    .then(async (answer) => [await answer.arrayBuffer(), {status: answer.status, headers: Array.from(answer.headers)}])
    .catch(() => null)
    .then((parts) => port.postMessage(parts));
