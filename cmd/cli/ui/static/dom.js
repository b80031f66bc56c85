// Views describe elements with h; patch makes the document agree. Elements that stay keep focus, selection and scroll position.
// A string is always a text node: nothing here parses markup.

const svgTags = new Set(['svg', 'path']);

// h('a.button', {href}, ...children). Besides attributes there are handlers (onclick), key, and mount(element, signal) for an element that
// fills itself: mount runs once for a key, and the signal aborts when the element leaves.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const props = children[0]?.constructor === Object ? children.shift() : {};
  if (classes.length) props.class = classes.concat(props.class || []).join(' ');
  return new Description(tag, props, flatten(children));
}

class Description {
  constructor(tag, props, children) {
    this.tag = tag;
    this.props = props;
    this.children = children;
  }
}

// What is absent keeps its place as an empty text, so that its siblings keep their elements.
const flatten = children => children.flat(Infinity).map(c => (c instanceof Description ? c : c == null || c === false ? '' : String(c)));

export const patch = (parent, ...children) => patchChildren(parent, flatten(children));

function patchChildren(parent, children) {
  const identity = (d, i) => `${d.tag} ${d.props?.key ?? i}`;
  const old = new Map(Array.from(parent.childNodes, node => [node.identity, node]));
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

function create({tag}) {
  if (!tag) return document.createTextNode('');
  return svgTags.has(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
}

function update(node, d) {
  if (!d.tag) {
    if (node.data !== d) node.data = d;
    return;
  }
  for (const name in {...node.props, ...d.props}) {
    const value = d.props[name];
    if (value === node.props?.[name] || name === 'key' || name === 'mount') continue;
    if (name.startsWith('on')) node[name] = value;
    else if (value == null || value === false) node.removeAttribute(name);
    else node.setAttribute(name, value === true ? '' : value);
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

export function remove(node) {
  for (const n of [node, ...(node.querySelectorAll?.('[data-mounted]') ?? [])]) n.life?.abort();
  node.remove();
}

// Returns a function that has draw run once before the next frame, however often it is called.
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

const styles = {};

export function loadStyle(href) {
  return (styles[href] ??= new Promise((onload, onerror) => {
    document.head.prepend(Object.assign(document.createElement('link'), {rel: 'stylesheet', href, onload, onerror}));
  }));
}
