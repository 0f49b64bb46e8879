// The connection to the program: its state once a second, and answers to questions.

const lostAfter = 5000; // milliseconds without a state after which the connection is lost

// live.state is the newest state. live.status says whether it is still true: connecting, live or lost.
export const live = { state: undefined, status: 'connecting' };

let changed; // called after each state, and each second while there is none
let events; // the open stream
let opened; // when it was opened
let heard; // when the last state came, or when the wait for the first one began

// silence is how long ago the last state came, in seconds.
export const silence = () => (Date.now() - heard) / 1000;

// follow starts. It calls back with true after each new state, and with false when the connection is being made or lost.
export function follow(callback) {
  changed = callback;
  if (!document.hidden) start();
  // Browsers allow six connections to one server, so a page that nobody sees gives its own back.
  document.addEventListener('visibilitychange', () =>
    document.hidden ? events?.close() : start(),
  );
  setInterval(() => {
    if (document.hidden || Date.now() - heard < lostAfter) return;
    live.status = 'lost';
    if (Date.now() - opened >= lostAfter) connect();
    changed(false);
  }, 1000);
}

function start() {
  live.status = 'connecting';
  heard = Date.now();
  connect();
  changed(false);
}

// connect opens the stream again. The browser does that too, but not after every error.
export function connect() {
  events?.close();
  opened = Date.now();
  events = new EventSource('api/events');
  events.addEventListener('state', event => {
    live.state = JSON.parse(event.data);
    live.status = 'live';
    heard = Date.now();
    changed(true);
  });
}

// ask returns the answer to a GET. It throws an Error with the server's words, its status and its code.
export const ask = url => answer(fetch(url, { signal: AbortSignal.timeout(10000) }));

// requeue asks the program to run keys now.
export const requeue = (keys, token) =>
  answer(
    fetch('api/requeue', {
      method: 'POST',
      headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${token}` },
      body: JSON.stringify({ keys }),
    }),
  );

async function answer(request) {
  const response = await request;
  if (response.ok) return response.json();
  const body = await response.json().catch(() => ({})); // a proxy may answer without JSON
  throw Object.assign(new Error(body.error || `${response.status} ${response.statusText}`), {
    status: response.status,
    code: body.code,
  });
}
