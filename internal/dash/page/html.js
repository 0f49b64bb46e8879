// Markup from templates, and the way it gets into the document.

class Markup {
  constructor(text) {
    this.text = text;
  }
  toString() {
    return this.text;
  }
}

// html`…` returns markup and escapes each value in it. Values that are markup
// stay as they are, a list is filled in item by item, and undefined, null and
// false leave nothing. Attributes need their quotes.
export function html(parts, ...values) {
  return new Markup(parts[0] + values.map((value, n) => fill(value) + parts[n + 1]).join(''));
}

function fill(value) {
  if (value instanceof Markup) return value.text;
  if (Array.isArray(value)) return value.map(fill).join('');
  if (value === undefined || value === null || value === false) return '';
  return String(value).replace(/[&<>"']/g, c => `&#${c.charCodeAt(0)};`);
}

// render makes markup the content of an element. Nodes that are the same in
// both stay, and with them the focus, a selection, scroll positions and what
// the reader has unfolded.
export function render(element, markup) {
  const made = document.createElement('template');
  made.innerHTML = fill(markup);

  // An element that changes its place loses the focus.
  const focused = document.activeElement;
  patch(element, made.content);
  if (focused !== document.activeElement && focused?.isConnected) {
    focused.focus({ preventScroll: true });
  }
}

// patch makes the children of old equal to those of next. Nodes with a data-key
// are matched by that key, and all others by their position.
function patch(old, next) {
  // Removals go first. Otherwise the nodes after a removed one would be moved,
  // and a node that is moved loses the focus.
  const wanted = new Set([...next.children].map(keyOf));
  for (const child of [...old.children]) {
    if (keyOf(child) && !wanted.has(keyOf(child))) child.remove();
  }
  const byKey = new Map([...old.children].map(child => [keyOf(child), child]));

  // The nodes before the cursor are final.
  let cursor = old.firstChild;
  for (const node of [...next.childNodes]) {
    const match = keyOf(node) ? byKey.get(keyOf(node)) : cursor;
    const isReusable = match && match.nodeName === node.nodeName && keyOf(match) === keyOf(node);
    if (!isReusable) {
      old.insertBefore(node, cursor);
      continue;
    }

    if (match === cursor) cursor = cursor.nextSibling;
    else old.insertBefore(match, cursor);

    if (match.nodeType === Node.ELEMENT_NODE) patchElement(match, node);
    else if (match.data !== node.data) match.data = node.data;
  }

  while (cursor) {
    const following = cursor.nextSibling;
    cursor.remove();
    cursor = following;
  }
}

const keyOf = node => node.dataset?.key;

// patchElement leaves the attribute "open" alone, because the reader sets it.
// It also skips the content of an element with data-own, which other code
// draws.
function patchElement(old, next) {
  for (const { name } of [...old.attributes]) {
    if (name !== 'open' && !next.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (name !== 'open' && old.getAttribute(name) !== value) old.setAttribute(name, value);
  }

  if (next.dataset.own === undefined) patch(old, next);
}
