// Views describe elements with h; patch makes the document agree. Elements that stay keep focus, selection and scroll position.
// A string is always a text node: nothing here parses markup.

/**
 * An element or a text node, with what patch remembers about it.
 * @typedef {ChildNode & {identity?: string, props?: Props, life?: AbortController}} DrawnNode
 */

const svgTags = new Set(['svg', 'path']);

/**
 * h('a.button', {href}, ...children). Besides attributes there are handlers (onclick), key, and mount(element, signal) for an element that
 * fills itself: mount runs once for a key, and the signal aborts when the element leaves.
 * @param {string} selector
 * @param {...(Props | Content)} children
 * @returns {Described}
 */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const props = children[0]?.constructor === Object ? /** @type {Props} */ (children.shift()) : {};
  if (classes.length) props.class = classes.concat(props.class || []).join(' ');
  return new Description(tag, props, flatten(/** @type {Content[]} */ (children)));
}

class Description {
  /**
   * @param {string} tag
   * @param {Props} props
   * @param {(Described | string)[]} children
   */
  constructor(tag, props, children) {
    this.tag = tag;
    this.props = props;
    this.children = children;
  }
}

/**
 * What is absent keeps its place as an empty text, so that its siblings keep their elements.
 * @param {Content[]} children
 * @returns {(Described | string)[]}
 */
const flatten = children => /** @type {unknown[]} */ (children).flat(Infinity)
  .map(c => (c instanceof Description ? c : c == null || c === false ? '' : String(c)));

/**
 * @param {Element} parent
 * @param {...Content} children
 */
export const patch = (parent, ...children) => patchChildren(parent, flatten(children));

/**
 * @param {Element} parent
 * @param {(Described | string)[]} children
 */
function patchChildren(parent, children) {
  /**
   * @param {Described | string} d
   * @param {number} i
   */
  const identity = (d, i) => (typeof d === 'string' ? `#text ${i}` : `${d.tag} ${d.props.key ?? i}`);
  const old = new Map(Array.from(parent.childNodes, (/** @type {DrawnNode} */ node) => [node.identity, node]));
  const nodes = children.map((d, i) => {
    const id = identity(d, i);
    const node = old.get(id) ?? create(d);
    old.delete(id);
    node.identity = id;
    return node;
  });
  const kept = new Set(nodes);
  for (const node of [...parent.childNodes]) if (!kept.has(node)) remove(node);
  let next = parent.firstChild;
  nodes.forEach((node, i) => {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
    update(node, children[i]);
  });
}

/**
 * @param {Described | string} description
 * @returns {DrawnNode}
 */
function create(description) {
  if (typeof description === 'string') return document.createTextNode('');
  const {tag} = description;
  return svgTags.has(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
}

/**
 * @param {DrawnNode} node
 * @param {Described | string} d
 */
function update(node, d) {
  if (typeof d !== 'string') updateElement(/** @type {DrawnNode & HTMLElement} */ (node), d);
  else if (node.nodeValue !== d) node.nodeValue = d;
}

/**
 * @param {DrawnNode & HTMLElement} node
 * @param {Described} d
 */
function updateElement(node, d) {
  for (const name in {...node.props, ...d.props}) {
    const value = d.props[name];
    if (value === node.props?.[name] || name === 'key' || name === 'mount') continue;
    if (name.startsWith('on')) Object.assign(node, {[name]: value});
    else if (value == null || value === false) node.removeAttribute(name);
    else node.setAttribute(name, value === true ? '' : String(value));
  }
  node.props = d.props;
  if (!d.props.mount) {
    if (d.children.length || node.firstChild) patchChildren(node, d.children);
  } else if (!node.life) {
    node.life = new AbortController();
    node.dataset.mounted = '';
    d.props.mount(node, node.life.signal);
  }
}

/** @param {DrawnNode} node */
export function remove(node) {
  /** @type {DrawnNode[]} */
  const leaving = node instanceof Element ? [node, ...node.querySelectorAll('[data-mounted]')] : [node];
  for (const n of leaving) n.life?.abort();
  node.remove();
}

/**
 * Returns a function that has draw run once before the next frame, however often it is called.
 * @param {() => void} draw
 */
export function batched(draw) {
  let due = false;
  return () => {
    if (due) return;
    due = true;
    requestAnimationFrame(() => {
      due = false;
      draw();
    });
  };
}

/** @type {Record<string, Promise<Event>>} */
const styles = {};

/** @param {string} href */
export function loadStyle(href) {
  return (styles[href] ??= new Promise((onload, onerror) => {
    document.head.prepend(Object.assign(document.createElement('link'), {rel: 'stylesheet', href, onload, onerror}));
  }));
}
