// Elements, and how the page writes times and terms.
export const by = id => document.getElementById(id);

export function make(tag, text = "", parent = null) {
  const made = document.createElement(tag);
  made.textContent = text;
  parent?.append(made);
  return made;
}

export const hue = term => `hsl(${(term * 137.5 + 90) % 360} 55% 42%)`;
export const duration = ms => Math.abs(ms) < 1000 ? +ms.toPrecision(3) + " ms" : +(ms / 1000).toPrecision(3) + " s";
export const clock = ms => Math.abs(ms) < 1000 ? +ms.toFixed(2) + " ms" : (ms / 1000).toFixed(4) + " s";
