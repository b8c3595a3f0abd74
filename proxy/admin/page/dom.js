// Views describe elements with h(), and show() changes the document to match. An element that stays
// is never replaced, so an update keeps the focus, the selection and the scroll position.
//
// A string always becomes a text node. No name, key or reason is ever parsed as markup.

const SVG = 'http://www.w3.org/2000/svg';
const shown = new WeakMap();  // element -> its description

export const byId = id => document.getElementById(id);

/** `name` is "tag.class.class". `attributes` is optional; it may have `key`, which identifies the
    element among its siblings, `style` as an object, and `onclick`. Empty children are left out. */
export function h(name, ...rest) {
  const [tag, ...classes] = name.split('.');
  const attributes = rest[0]?.constructor === Object ? {...rest.shift()} : {};
  if (attributes.class) classes.push(attributes.class);
  if (classes.length) attributes.class = classes.join(' ');
  return new Description(tag, attributes, rest);
}

class Description {
  constructor(tag, {key, style, onclick, ...attributes}, children) {
    Object.assign(this, {tag, key, style, onclick, attributes, children});
  }
}

/** Changes only the part of the text that differs, which keeps a selection in the rest. */
function setText(node, text) {
  const old = node.data;
  if (old === text) return;
  const most = Math.min(old.length, text.length);
  let head = 0;
  let tail = 0;
  while (head < most && old[head] === text[head]) ++head;
  while (head + tail < most && old.at(-1 - tail) === text.at(-1 - tail)) ++tail;
  node.replaceData(head, old.length - head - tail, text.slice(head, text.length - tail));
}

function update(element, wanted) {
  const before = shown.get(element)?.attributes ?? {};
  for (const name in before) {
    if (wanted.attributes[name] == null) element.removeAttribute(name);
  }
  for (const [name, value] of Object.entries(wanted.attributes)) {
    if (value != null && value !== before[name]) element.setAttribute(name, value);
  }
  Object.assign(element.style, wanted.style);
  element.onclick = wanted.onclick ?? null;
  shown.set(element, wanted);
  show(element, wanted.children);
}

function identityOf(wanted) {
  return wanted instanceof Description ? `${wanted.tag} ${wanted.key ?? ''}` : 'text';
}

function create(parent, wanted) {
  if (!(wanted instanceof Description)) return document.createTextNode('');
  return document.createElementNS(wanted.tag === 'svg' ? SVG : parent.namespaceURI, wanted.tag);
}

function isInUse(node) {
  return node.contains(document.activeElement) || node.contains(getSelection().anchorNode);
}

export function show(parent, ...children) {
  const wanted = children.flat(Infinity).filter(one => one != null && one !== false && one !== '');
  const unused = new Map();
  for (const node of parent.childNodes) {
    const identity = identityOf(shown.get(node));
    if (!unused.has(identity)) unused.set(identity, []);
    unused.get(identity).push(node);
  }
  const nodes = wanted.map(one => unused.get(identityOf(one))?.shift() ?? create(parent, one));
  for (const node of [...unused.values()].flat()) node.remove();

  let next = parent.firstChild;
  nodes.forEach((node, i) => {
    if (wanted[i] instanceof Description) update(node, wanted[i]);
    else setText(node, String(wanted[i]));
    // A node that moves loses the focus and the selection, so the nodes before it move instead.
    if (node !== next && node.parentNode === parent && isInUse(node)) {
      while (next !== node) {
        const following = next.nextSibling;
        parent.append(next);
        next = following;
      }
    }
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  });
}
