// What the page shows, and where. A *place* is a position on the axis, which shortens idle time; see axis.js.
export const KINDS = {votes: "votes", append: "entries", heartbeat: "heartbeats", snapshot: "snapshots", forward: "forwarded commands",
  save: "disk syncs", entry: "new entries", commit: "commits", overwrite: "overwritten entries", fault: "faults", steps: "scenario"};
export const SIDE = 66; // pixels left of the lanes

export const runs = [];
export const shown = Object.fromEntries(Object.keys(KINDS).map(kind => [kind, kind !== "heartbeat"]));
export const view = {
  first: 0, last: 0, // the places at which the axis begins and ends
  left: 0, cursor: 0, // places
  scale: 1, // pixels for a unit of the axis
  width: 0, height: 0, // of the canvas
  head: 0, // the height of the scenario's steps and the axis
  stepRows: 1,
  selected: null, // an event
  shorten: true, // idle time
  playing: 0, // the time of the last frame; 0: stopped
  logsAt: null, // the cursor for which the logs are drawn
};

export const x = place => SIDE + (place - view.left) * view.scale;
export const placeOf = px => view.left + (px - SIDE) / view.scale;
export const wholeScale = () => (view.width - SIDE - 12) / (view.last - view.first || 1);
export const runOf = event => runs.find(run => run.events[event.order] === event) || runs[0];
