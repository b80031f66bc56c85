// Dialogs, and the notice that says how an action went.

import {readProgress} from './api.js';
import {h, patch, remove} from './dom.js';
import {plain, sentence} from './format.js';
import {button, failure, note} from './parts.js';
import {redraw, refreshed} from './store.js';

const noticeTime = 6000;
const maxOutput = 200_000; // characters
const settleTime = 500; // ms: the usual limit between the two clicks of a double click

// A held Enter key would confirm each step as it appears, and then press the button that has opened the dialog again.
addEventListener('keydown', event => {
  const isHeldEnter = event.key === 'Enter' && event.repeat;
  if (isHeldEnter && /** @type {Element} */ (event.target).closest('dialog, button')) event.preventDefault();
});

/** @type {number | undefined} */
let noticeTimer;

/**
 * An error stays until it is dismissed.
 * @param {Content} text
 * @param {string} [tone]
 */
export function notify(text, tone = 'good') {
  const notice = document.getElementById('notice');
  patch(notice, note(tone, h('span', text), tone !== 'good' && button('Dismiss', () => patch(notice))));
  clearTimeout(noticeTimer);
  if (tone === 'good') noticeTimer = setTimeout(() => patch(notice), noticeTime);
}

/**
 * The actions that have not settled, each with the address of its view. A backup can take minutes, and must not block the other views.
 * @type {Set<{address: string}>}
 */
const unsettled = new Set();

const isSettled = () => ![...unsettled].some(({address}) => address === location.hash);

/**
 * An action moves rows and buttons, so the second click of a double click would repeat it, or hit the Stop of the next row. No action
 * button of the view takes a click until the work has ended, its outcome is drawn, and the time of a double click has passed since.
 * @param {Promise<unknown>} [work] must not fail
 */
async function holdActions(work) {
  const hold = {address: location.hash};
  unsettled.add(hold);
  redraw();

  await work;
  await refreshed();
  setTimeout(() => {
    unsettled.delete(hold);
    redraw();
  }, settleTime);
}

/**
 * @param {string} text
 * @param {() => void} onclick
 * @param {string} [kind]
 */
function actionButton(text, onclick, kind) {
  // The attribute follows a frame later, so the click asks by itself.
  return h('button', {type: 'button', key: text, class: kind, 'aria-disabled': !isSettled() && 'true', onclick: () => isSettled() && onclick()}, text);
}

/**
 * A button of a view for what needs no question. done is the notice of its success.
 * @param {string} text
 * @param {() => Promise<unknown>} work
 * @param {string} [done]
 * @param {string} [kind]
 */
export function action(text, work, done, kind) {
  const workAndReport = () => work().then(() => done && notify(done), error => notify(sentence(error.message), 'bad'));
  return actionButton(text, () => holdActions(workAndReport()), kind);
}

/**
 * Leads through steps. A step is {body, verb, danger, submit(fields)}, where submit returns the next step, or nothing at the end.
 * first returns the first step. Earlier steps stay in the document, hidden, so that Back finds what was typed.
 * No step takes a click in its first moment: that click was meant for what was in its place before.
 * @param {string} title
 * @param {() => Step | Promise<Step>} first
 */
export function dialog(title, first) {
  const element = document.body.appendChild(document.createElement('dialog'));
  /** @type {Step[]} */
  const steps = [];
  let busy = false;
  /** @type {Error | null} */
  let error;
  let settling = false;
  /** @type {number | undefined} */
  let settleTimer;

  /**
   * @param {string} text
   * @param {() => void} onclick
   */
  const exit = (text, onclick) => h('button', {type: 'button', key: text, disabled: settling, onclick}, text);
  /**
   * @param {Step} step
   * @param {number} i
   */
  const form = (step, i) => h('form.stack',
    {
      key: i,
      hidden: i < steps.length - 1,
      class: settling && 'settling',
      oninput: e => step.changed?.(/** @type {Fields} */ (/** @type {unknown} */ (e.target.form.elements))),
      onsubmit: e => (e.preventDefault(), advance(() => step.submit(e.target.elements))),
    },
    h('div.stack', step.body),
    error && failure(error),
    h('div.actions',
      i > 0 && exit('Back', back),
      exit(step.verb ? 'Cancel' : 'Close', () => element.close()),
      step.verb && h('button', {class: step.danger ? 'danger' : 'primary', disabled: settling, 'aria-disabled': busy && 'true'}, step.verb)));
  const draw = () => patch(element, h('h2', {id: 'dialog-title', tabindex: -1}, title), (steps.length ? steps : [{body: busy && h('p.empty', 'Loading…')}]).map(form));
  const focus = () => /** @type {HTMLElement} */ (element.querySelector('form:not([hidden]) :is(input, textarea)') ?? element.firstChild).focus();

  function settle() {
    settling = true;
    clearTimeout(settleTimer);
    settleTimer = setTimeout(() => {
      settling = false;
      if (element.open) draw();
    }, settleTime);
  }

  function back() {
    if (busy) return;
    steps.pop();
    error = null;

    settle();
    draw();
    focus();
  }

  /** @param {() => NextStep | Promise<NextStep>} next */
  async function advance(next) {
    if (busy) return;
    [busy, error] = [true, null];
    draw();
    try {
      const step = await next();
      if (step) steps.push(step);
      else element.close();
    } catch (e) {
      error = e;
      if (!element.open) notify(sentence(e.message), 'bad');
    }
    busy = false;
    if (!element.open) return;
    if (!error) settle();
    draw();
    if (error) element.querySelector('form:not([hidden]) [role=alert]').scrollIntoView({block: 'nearest'});
    else focus();
  }

  element.setAttribute('aria-labelledby', 'dialog-title');
  element.onclose = () => (remove(element), holdActions());
  element.showModal();
  settle();
  advance(first);
}

/**
 * A button that asks before it does what cannot be undone. What deletes an app's data needs removalStep.
 * @param {string} verb
 * @param {string} object
 * @param {string} consequence
 * @param {() => Promise<unknown>} work
 */
export function confirmed(verb, object, consequence, work) {
  return actionButton(verb, () => dialog(`${verb} ${object}?`, () => ({body: h('p', consequence), verb, danger: true, submit: async () => void (await work())})));
}

/**
 * The step before something goes for good. It does its work only when the name is typed.
 * @param {string} name
 * @param {Content} consequence
 * @param {() => Promise<unknown>} work
 * @returns {Step}
 */
export function removalStep(name, consequence, work) {
  return {
    body: [consequence, field(`Type ${plain(name)} to remove it`, 'again', {required: true})],
    verb: 'Remove',
    danger: true,
    async submit({again}) {
      if (again.value.trim() !== name) throw new Error(`that is another name: type ${plain(name)} to remove it`);
      await work();
    },
  };
}

/**
 * options are [value, text].
 * @param {string} label
 * @param {string} name
 * @param {{hint?: string, rows?: number, options?: Choices, value?: string | number} & Props} [settings]
 */
export function field(label, name, {hint, rows, options, ...props} = {}) {
  const common = {name, spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off'};
  return h('label.field', h('span', label),
    options ? h('select', {name}, options.map(([value, text]) => h('option', {value}, text))) :
    rows ? h('textarea', {...common, rows, placeholder: props.placeholder, required: props.required}, props.value) : h('input', {...common, ...props}),
    hint && h('small.muted', hint));
}

/**
 * The step that shows a pull or a build. start(signal) returns its answer; leaving the step cancels it.
 * @param {(signal: AbortSignal) => Promise<Response>} start
 * @param {{running?: string, done?: string}} texts
 * @returns {Step}
 */
export function progress(start, {running, done}) {
  /**
   * @param {HTMLElement} element
   * @param {AbortSignal} signal
   */
  async function mount(element, signal) {
    /** @type {Map<string, string>} */
    const layers = new Map();
    let text = '';
    /** @param {Content} verdict */
    const draw = verdict => {
      patch(element, h('pre.output', {tabindex: 0, role: 'group', 'aria-label': 'Progress'}, plain([...layers.values(), text].join('\n'))), h('div', {role: 'status'}, verdict));
      element.firstElementChild.scrollTop = element.firstElementChild.scrollHeight;
    };
    draw(running);
    try {
      await readProgress(await start(signal), ({id, status, stream, progressDetail: part}) => {
        if (id) layers.set(id, `${id}: ${status} ${part?.total ? `${Math.round((100 * (part.current ?? 0)) / part.total)} %` : ''}`);
        else text = (text + (stream ?? `${status ?? ''}\n`)).slice(-maxOutput);
        draw(running);
      });
      draw(done && note('good', done));
    } catch (error) {
      draw(note('bad', sentence(error.message)));
    }
  }
  return {body: h('div.stack', {mount})};
}
