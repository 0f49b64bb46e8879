// The scroll position of each entry in the browser's history. The browser would
// restore it before the data of the view have come, when the page is too short.

history.scrollRestoration = 'manual';

const positions = new Map(); // by the id of an entry, which is its history.state
let entry; // the id of the entry that is shown
let wanted; // the position to scroll to, until that is done

// enter is called when the address has changed. A new entry begins at the top.
export function enter() {
  positions.set(entry, scrollY);
  if (!history.state) history.replaceState(Math.random(), '');
  entry = history.state;
  wanted = positions.get(entry) ?? 0;
}

// restoreScroll is called when the view of the entry has been drawn.
export function restoreScroll() {
  if (wanted !== undefined) scrollTo(0, wanted);
  wanted = undefined;
}

// here returns the current place, for returnTo.
export const here = () => ({ hash: location.hash, id: history.state });

// returnTo opens an earlier place as a new entry, at its former position.
export function returnTo({ hash, id }) {
  location.hash = hash;
  history.replaceState(id, '');
}
