// The lines of one log. The server follows it through restarts of the daemon. This module only takes over when the server itself
// was out of reach, as when the manager that serves the page restarts, or when the user had stopped following.

import {connect, url} from './api.js';
import {plain} from './format.js';

/**
 * @typedef {object} Line the Go type ui.logLine, and what the page adds
 * @property {string} Stamp its time, which compares as text
 * @property {string} [Task]
 * @property {boolean} [IsNotice]
 * @property {string} Text
 * @property {boolean} [IsCut] only the beginning of the line is kept
 * @property {string} path of its log
 * @property {number} key
 * @property {string} [clock]
 */

/** @typedef {{lines: Line[], received: number}} Kept the lines of all logs of a view */

export const maxLength = 4000; // characters of a line
const maxKept = 50_000; // lines
const overlap = 60_000; // ms that are read again, because a task's clock may be behind that of the newest line
const decoder = new TextDecoder();

/**
 * Reads a log once, from where its kept lines end.
 * @param {string} path
 * @param {Kept} kept
 * @param {{tail: string, follow: boolean, signal: AbortSignal, onLine: () => void}} options
 * @returns {Promise<{isLost: boolean, error: string}>} isLost if the server has not ended it
 */
export async function readLog(path, kept, {tail, follow, signal, onLine}) {
  const since = resumeAt(kept.lines.filter(line => line.path === path && !line.IsNotice));
  const query = since ? url`follow=${String(follow)}&since=${since}` : url`follow=${String(follow)}&tail=${tail}`;

  /** @type {Set<string | undefined>} */
  const tasksSeen = new Set();
  const {socket, ended} = connect(`${path}?${query}`, signal, bytes => {
    if (signal.aborted) return;
    /** @type {Line} */
    const line = {...JSON.parse(decoder.decode(bytes)), path, key: ++kept.received};
    line.IsCut = line.Text.length > maxLength;
    line.Text = plain(line.Text.slice(0, maxLength));

    if (since && !line.IsNotice && !tasksSeen.has(line.Task)) {
      tasksSeen.add(line.Task);
      dropFrom(kept, line);
    }
    keep(kept, line);
    onLine();
  });

  let isLost = true;
  socket.addEventListener('message', ({data}) => (isLost &&= typeof data !== 'string'));
  const error = await ended;
  return {isLost, error};
}

/**
 * @param {Line[]} lines
 * @returns {string | undefined} nothing without lines
 */
function resumeAt(lines) {
  const stamps = lines.map(line => line.Stamp).sort();
  if (!stamps.length) return undefined;

  const withOverlap = Date.parse(stamps.at(-1)) - overlap;
  return withOverlap > Date.parse(stamps[0]) ? new Date(withOverlap).toISOString() : stamps[0];
}

/**
 * A new read brings all lines of a task from its first one on, so it replaces those that are kept. A task that it cannot read keeps its own.
 * @param {Kept} kept
 * @param {Line} first
 */
function dropFrom(kept, first) {
  /** @param {Line} line */
  const comesAgain = line => line.path === first.path && line.Task === first.Task && !line.IsNotice && line.Stamp >= first.Stamp;
  kept.lines = kept.lines.filter(line => !comesAgain(line));
}

/**
 * @param {Kept} kept
 * @param {Line} line
 */
function keep(kept, line) {
  // Each service of an app reports the same lost connection.
  const last = kept.lines.at(-1);
  if (line.IsNotice && last?.IsNotice && last.Text === line.Text && last.Task === line.Task) return;

  kept.lines.push(line);
  if (kept.lines.length > maxKept * 1.1) kept.lines.splice(0, kept.lines.length - maxKept);
}
