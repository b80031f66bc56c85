// The answers that the present view shows, kept current. A view calls read while it is drawn; what no view reads is dropped.

import {byLine, connect, get, session, url} from './api.js';

/**
 * @typedef {object} Entry what is known about one path
 * @property {string} path
 * @property {boolean} slow
 * @property {unknown} [data]
 * @property {RequestError | null} [error]
 * @property {boolean} [used] a view has read it since the last dropUnused
 * @property {boolean} [stale] it must be asked for again
 * @property {boolean} [busy] a request for it, or the pause after one, is under way
 * @property {(() => void)[]} waiters are called when the next request that begins has ended
 */

const minPause = 250; // ms between two requests for one path
const maxAge = 15_000; // measurements and ages change without an event
const timeout = 60_000;
const retryPause = 3000;
const maxEvents = 1000;
const rightsPath = '/api/skein/whoami?rights=1';

/** @type {Map<string, Entry>} */
const entries = new Map();

/** @type {docker.Event[]} */
export const events = []; // the newest first
export const redraw = () => dispatchEvent(new Event('redraw'));

/** @param {number} ms */
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

/**
 * Returns {data, error}; neither until the first answer. With slow, changes of the cluster do not ask again.
 * @template {string} Path
 * @template [Answer=unknown]
 * @param {Path} path
 * @param {{slow?: boolean}} [options]
 * @returns {{data?: AnswerTo<Path, Answer>, error?: RequestError}}
 */
export function read(path, {slow = false} = {}) {
  if (!entries.has(path)) {
    entries.set(path, {path, slow, waiters: []});
    load(entries.get(path));
  }
  const entry = entries.get(path);
  entry.used = true;
  return /** @type {Entry & {data?: AnswerTo<Path, Answer>}} */ (entry);
}

export function dropUnused() {
  for (const entry of entries.values()) {
    if (!entry.used) entries.delete(entry.path);
    entry.used = false;
  }
}

// What one user has seen is not for the next.
export function forget() {
  entries.clear();
  events.length = 0;
  following.life?.abort();
  following = {};
}

// What the manager that serves the page has found out, if it has no quorum.
export function outage() {
  const standing = session.Team && read('/standing').data;
  return standing && !standing.Quorum && standing;
}

/** @param {Entry} entry */
async function load(entry) {
  entry.stale = true;
  if (entry.busy) return;
  entry.busy = true;
  while (entry.stale && entries.get(entry.path) === entry) {
    entry.stale = false;
    const begun = performance.now();
    const waiters = entry.waiters.splice(0);
    try {
      entry.data = (await get(entry.path, AbortSignal.timeout(timeout))) ?? [];
      entry.error = null;
    } catch (error) {
      entry.error = error;
      if (error.status < 500) entry.data = undefined; // in an outage the last answer stays, under the error
      else if (entry.path !== '/standing' && entries.has('/standing')) load(entries.get('/standing')); // it may know why
    }
    redraw();
    for (const wake of waiters) wake();
    // A large answer is asked for less often: the page must not slow down the update that it shows.
    await sleep(Math.min(maxAge, Math.max(minPause, entry.error ? 0 : 2 * (performance.now() - begun))));
  }
  entry.busy = false;
  for (const wake of entry.waiters.splice(0)) wake(); // no view reads it any more
}

export function refresh({all = false} = {}) {
  for (const entry of entries.values()) if (all || !(entry.slow || entry.error?.status === 403)) load(entry);
}

// Asks for everything again, and returns when the view shows the new answers. It waits for no measurement, and not for ever in an outage.
export async function refreshed() {
  const lists = [...entries.values()].filter(entry => !entry.slow);
  const answers = lists.map(entry => new Promise(resolve => entry.waiters.push(() => resolve(undefined))));
  refresh({all: true});

  await Promise.race([Promise.all(answers), sleep(maxAge)]);
  await new Promise(requestAnimationFrame);
}

// What the daemon is, who asks, and what the managers let that user do now. Without their answer, nothing is allowed.
export function me() {
  const {data: info, error} = read('/api/info');
  const member = Boolean(info?.Swarm?.NodeID);
  /** @type {{data?: account.Caller, error?: RequestError}} */
  const who = member ? read(rightsPath, {slow: true}) : {};

  // Only managers know users. Any other daemon that has answered by itself was asked at its socket, which has all rights.
  const hasNoUsers = Boolean(info) && !session.Team && (!member || who.error?.code === 'not-manager');
  const admin = hasNoUsers || Boolean(who.data?.Roles?.includes('admin'));

  /** @param {string} stack */
  const answerOn = stack => /** @type {account.Caller | undefined} */ (read(rightsPath + url`&stack=${stack}`).data);

  /**
   * @param {string | undefined} stack
   * @param {(rights: account.StackRights) => boolean | undefined} allows
   */
  function may(stack, allows) {
    if (admin) return true;
    const rights = stack && answerOn(stack)?.Rights?.Stack;
    return Boolean(rights && allows(rights));
  }

  /**
   * A stop or a lock rules actions out for everybody, also for an admin.
   * @param {string | undefined} stack
   * @param {'deploy' | 'change-service' | 'remove'} action one of the Go type project.Action
   */
  function isPossible(stack, action) {
    if (!stack || hasNoUsers) return true;
    const answer = answerOn(stack);
    return Boolean(answer) && !answer.RefusedActions?.includes(action);
  }

  /** @param {string} stack */
  const hasAllGrants = stack => may(stack, rights => rights.Change);

  return {
    info, admin, hasAllGrants, isPossible,
    error: error ?? who.error,
    known: hasNoUsers || Boolean(who.data),
    name: who.data?.Name,
    cluster: Boolean(info?.Swarm?.ControlAvailable || who.data),
    deploysAny: admin || Boolean(who.data?.Rights?.Deploy),
    seesNodeFigures: !who.data?.Rights?.Confined,
    mayPreview: (/** @type {string} */ stack) => may(stack, rights => rights.Preview),
    mayDeploy: (/** @type {string} */ stack) => may(stack, rights => rights.Deploy),
    mayChangeStack: (/** @type {string} */ stack) => hasAllGrants(stack) && isPossible(stack, 'deploy'),
    mayRemove: (/** @type {string} */ stack) => may(stack, rights => rights.Deploy) && isPossible(stack, 'remove'),
    mayBackUpStack: (/** @type {string} */ stack) => may(stack, rights => rights.BackUp),
    mayChangeService: (/** @type {string} */ stack, /** @type {string} */ name) =>
      may(stack, rights => rights.Services?.includes(name)) && isPossible(stack, 'change-service'),
    mayBackUp: (/** @type {string} */ stack, /** @type {string} */ volume) => may(stack, rights => rights.Volumes?.includes(volume)),
    mayRotate: (/** @type {string} */ stack, /** @type {string} */ id) => may(stack, rights => rights.Deploy && !rights.Protected?.includes(id)),
  };
}

/**
 * The requests for a stack's rights that the present view has made, and that have no answer yet.
 * @returns {{error?: RequestError}[]}
 */
export const awaitedRights = () => [...entries.values()].filter(entry => entry.used && entry.path.startsWith(`${rightsPath}&`) && !entry.data);

/**
 * The daemon repeats the events that it keeps to each new connection.
 * @param {AbortSignal} signal
 */
function followEvents(signal) {
  let fresh = true;
  return connect('/api/events?since=1', signal, byLine(line => {
    /** @type {docker.Event} */
    const event = JSON.parse(line);
    if (event.Action.startsWith('exec_') && event.Actor.Attributes?.author === 'skein') return; // health checks
    events.length = fresh ? 0 : Math.min(events.length, maxEvents - 1);
    fresh = false;
    events.unshift(event);
    if (event.Type === 'user') redraw(); // a refusal is an event: asking again would never end
    else refresh();
  }));
}

/** @param {AbortSignal} signal */
const followChanges = signal => connect('/changes', signal, () => refresh());

/**
 * @param {(signal: AbortSignal) => {ended: Promise<string>}} follow
 * @param {AbortSignal} signal
 */
async function keep(follow, signal) {
  while (!signal.aborted) {
    await follow(signal).ended;
    if (!signal.aborted) refresh(); // shows an outage; with a leader that has no /skein/changes, this polls
    await sleep(retryPause);
  }
}

/** @type {{scope?: string, life?: AbortController}} */
let following = {};

// Follows the daemon while the page is seen. A hidden tab asks nothing.
export function stayCurrent() {
  const scope = document.hidden || session.ended || outage() || !me().known ? '' : me().cluster ? 'cluster' : 'node';
  if (scope === following.scope) return;
  following.life?.abort();
  following = {scope, life: new AbortController()};
  if (scope) keep(followEvents, following.life.signal);
  if (scope === 'cluster') keep(followChanges, following.life.signal);
}

setInterval(() => document.hidden || refresh({all: true}), maxAge);
