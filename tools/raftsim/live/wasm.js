// The simulator inside the playground. wasm/bundle.py adds the element "wasm", and emscripten's script defines createModule.
import {by} from "./dom.js";

// Returns a function that takes a request's path and body, and returns the text of the reply.
export async function startSimulator() {
  const text = atob(by("wasm").textContent), packed = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) packed[i] = text.charCodeAt(i);
  const unpacked = new Blob([packed]).stream().pipeThrough(new DecompressionStream("gzip"));
  const wasm = await window.createModule({wasmBinary: await new Response(unpacked).arrayBuffer()});
  return (path, body) => {
    const strings = ["/" + path, body].map(string => wasm.allocateUTF8(string));
    wasm._playground_request(...strings);
    strings.forEach(string => wasm._free(string));
    return wasm.UTF8ToString(wasm._playground_reply());
  };
}
