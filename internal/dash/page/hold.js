// A list holds still while the reader is using it, so that a click does not hit
// another key. That ends after a few seconds without use, because a pointer may
// simply have been left there.

import { html } from './html.js';
import { t } from './text.js';

const holdFor = 4000; // milliseconds

let heldUntil = 0; // in the time of performance.now

// isHeld tells whether the list on the page must keep its rows in place. A page
// has at most one element with data-holds.
export const isHeld = () => performance.now() < heldUntil;

// pausedLabel says that a list holds still, and how many of its rows are new.
export const pausedLabel = n =>
  html`<span class="soft paused">${n ? t('pausedWithNew', { n }) : t('paused')}</span>`;

function release() {
  heldUntil = 0;
}

function holdIfInList(element) {
  if (element?.closest?.('[data-holds]')) heldUntil = performance.now() + holdFor;
  else release();
}

// A finger does not hover, although a browser pretends so after a tap.
document.addEventListener('pointermove', ({ pointerType, target }) => {
  if (pointerType !== 'touch') holdIfInList(target);
});

// A key has moved the focus by the time that it is released.
document.addEventListener('keyup', () => holdIfInList(document.activeElement));

document.documentElement.addEventListener('pointerleave', release);
addEventListener('hashchange', release);
