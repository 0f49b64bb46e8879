// The connection to the program: its state once a second, and requests to its
// API.

const lostAfter = 5000; // milliseconds without a state after which the connection is lost

// live.state is the newest state. live.status says whether it is still true:
// connecting, live or lost.
export const live = { state: undefined, status: 'connecting' };

let onChange; // called after each state, and each second while there is none
let events; // the open stream
let openedAt; // when it was opened
let lastStateAt; // when the last state came
let waitingSince; // the same, or when the page became visible if that is later

// silence is how long ago the last state came, in seconds.
export const silence = () => (Date.now() - lastStateAt) / 1000;

// follow subscribes to the program's state. It calls back with true after each
// new state, and with false while the connection is being made or is lost.
export function follow(callback) {
  onChange = callback;
  if (!document.hidden) start();

  // Browsers allow six connections to one server, so a hidden page closes its
  // own.
  document.addEventListener('visibilitychange', () => {
    if (document.hidden) events?.close();
    else start();
  });

  setInterval(reconnectIfLost, 1000);
}

function reconnectIfLost() {
  if (document.hidden || Date.now() - waitingSince < lostAfter) return;

  live.status = 'lost';
  if (Date.now() - openedAt >= lostAfter) connect();
  onChange(false);
}

function start() {
  live.status = 'connecting';
  waitingSince = Date.now();
  connect();
  onChange(false);
}

// connect opens the stream again. The browser does that too, but not after
// every error.
export function connect() {
  events?.close();
  openedAt = Date.now();
  events = new EventSource('api/events');
  events.addEventListener('state', event => {
    live.state = JSON.parse(event.data);
    live.status = 'live';
    lastStateAt = Date.now();
    waitingSince = lastStateAt;
    onChange(true);
  });
}

// getJSON returns the body of a GET. If the server refuses, it throws an Error
// with the server's message, status and code. Other errors have no status.
export const getJSON = url => fetchJSON(url);

// requeue asks the program to run keys now.
export const requeue = (keys, token) =>
  fetchJSON('api/requeue', {
    method: 'POST',
    headers: {
      'Content-Type': 'application/json',
      // A mistyped token may have characters that a header cannot carry.
      Authorization: `Bearer ${encodeURIComponent(token)}`,
    },
    body: JSON.stringify({ keys }),
  });

async function fetchJSON(url, options) {
  const response = await fetch(url, { ...options, signal: AbortSignal.timeout(10000) });
  if (response.ok) return response.json();

  // An error from a proxy may not be JSON.
  const body = await response.json().catch(() => ({}));
  const error = new Error(body.error);
  error.status = response.status;
  error.code = body.code;
  throw error;
}
