// Makes elements of HTML and SVG. All content is set as text, never as HTML.

/* exported el, flat, save, svg */

// An attribute that is a function becomes a listener. Children may be lists, and null, false or "" for nothing.
function el(name, attributes, ...children) {
  return filledIn(document.createElement(name), attributes, children);
}

function svg(name, attributes, ...children) {
  return filledIn(document.createElementNS("http://www.w3.org/2000/svg", name), attributes, children);
}

function filledIn(element, attributes, children) {
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(key, value);
    else if (value !== false && value !== undefined) element.setAttribute(key, value === true ? "" : value);
  }
  element.append(...flat(children));
  return element;
}

// Returns nested lists as one list, without the empty items.
function flat(items) {
  return [].concat(...items.map((item) => (Array.isArray(item) ? flat(item) : item || [])));
}

function save(name, content) {
  const address = URL.createObjectURL(new Blob([content], {type: "application/octet-stream"}));
  el("a", {href: address, download: name}).click();
  setTimeout(() => URL.revokeObjectURL(address), 60000);
}
