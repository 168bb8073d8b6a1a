// Starts the page.
import {act, complain, drawSpeed, frame, showNote, wireFiles, wireKeys, wireOrders, wireTime} from "./control.js";
import {built, by} from "./dom.js";
import {openPage, wireLessons} from "./lessons.js";
import {connect, first, takeToken} from "./simulation.js";
import {wireTable} from "./table.js";
import {fieldsOf} from "./where.js";

async function start() {
  takeToken(location.href);
  const fields = fieldsOf(location.href);
  await connect();
  wireTime();
  wireOrders();
  wireFiles();
  wireKeys();
  wireLessons();
  wireTable();
  addEventListener("resize", () => act(() => built.delete("code"), {isByUser: false}));
  await act(() => openPage(fields));
  document.body.dataset.ready = Math.round(performance.now());
  requestAnimationFrame(frame);
}

by("note").onclick = () => showNote("");
by("theme").onclick = () => {
  const style = document.documentElement.style;
  const dark = style.colorScheme ? style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  style.colorScheme = dark ? "light" : "dark";
};
// Back, Forward, or a pasted address. One with nothing but a new token keeps the page as it is.
addEventListener("hashchange", ({newURL}) => {
  if (!document.body.dataset.ready) return location.reload();
  const fields = fieldsOf(newURL);
  act(() => takeToken(newURL) && Object.keys(fields).length === 1 || openPage(fields));
});
addEventListener("storage", () => { if (!first) location.reload(); }); // another tab has brought the token
drawSpeed();
start().catch(complain);
