// Markup from templates, and the way it gets into the document.

class Markup {
  constructor(text) {
    this.text = text;
  }
  toString() {
    return this.text;
  }
}

// html`…` returns markup and escapes each value in it. Values that are markup stay as they are, a list is
// filled in item by item, and undefined, null and false leave nothing. Attributes need their quotes.
export function html(parts, ...values) {
  return new Markup(parts[0] + values.map((value, n) => fill(value) + parts[n + 1]).join(''));
}

function fill(value) {
  if (value instanceof Markup) return value.text;
  if (Array.isArray(value)) return value.map(fill).join('');
  if (value === undefined || value === null || value === false) return '';
  return String(value).replace(/[&<>"']/g, c => `&#${c.charCodeAt(0)};`);
}

// put makes markup the content of an element. Nodes that are the same in both stay, and with them the focus,
// a selection, scroll positions and what the reader has unfolded.
export function put(element, markup) {
  const made = document.createElement('template');
  made.innerHTML = fill(markup);
  patch(element, made.content);
}

// Nodes with the same data-key are the same wherever they stand. Others are compared by their place.
function patch(old, next) {
  const wanted = new Set([...next.children].map(keyOf));
  for (const child of [...old.children])
    if (keyOf(child) && !wanted.has(keyOf(child))) child.remove();
  const known = new Map([...old.children].map(child => [keyOf(child), child]));

  let place = old.firstChild;
  for (const node of [...next.childNodes]) {
    const same = keyOf(node) ? known.get(keyOf(node)) : place;
    if (!same || same.nodeName !== node.nodeName || keyOf(same) !== keyOf(node)) {
      old.insertBefore(node, place);
      continue;
    }
    if (same === place) place = place.nextSibling;
    else old.insertBefore(same, place);
    if (same.nodeType === Node.ELEMENT_NODE) patchElement(same, node);
    else if (same.data !== node.data) same.data = node.data;
  }
  while (place) {
    const rest = place.nextSibling;
    place.remove();
    place = rest;
  }
}

const keyOf = node => node.dataset?.key;

// The attribute "open" belongs to the reader, and the content of an element with data-own to a script.
function patchElement(old, next) {
  for (const { name } of [...old.attributes])
    if (name !== 'open' && !next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes) {
    if (name !== 'open' && old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  if (next.dataset.own === undefined) patch(old, next);
}
