// Builds and updates elements.
export const by = id => document.getElementById(id);

export function add(parent, tag, attributes = {}, text = "") {
  const element = document.createElementNS(parent.namespaceURI, tag);
  parent.append(update(element, attributes, text));
  return element;
}

export function update(element, attributes, text) {
  for (const [name, value] of Object.entries(attributes))
    if (element.getAttribute(name) !== String(value)) element.setAttribute(name, value);
  if (text !== undefined && element.textContent !== String(text)) element.textContent = text;
  return element;
}

// Whether a part has to be built again. Parts that stay keep their focus, and can be clicked while time runs.
export const built = new Map();
export function changed(part, ...inputs) {
  const before = built.get(part);
  built.set(part, JSON.stringify(inputs));
  return built.get(part) !== before;
}

export const ms = ns => (ns / 1e6).toFixed(1) + " ms";
