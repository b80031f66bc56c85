// A figure over time: uPlot where the build has it, otherwise a line without axes.

import {session} from './api.js';
import {h, loadStyle} from './dom.js';
import {duration} from './format.js';
import {state} from './route.js';
import {redraw} from './store.js';

/**
 * @typedef {object} View what one chart keeps between two draws
 * @property {[number[], (number | null)[]]} data
 * @property {number} [total]
 * @property {number[]} marks
 * @property {number | null} [cursor] the index of the point under the pointer
 * @property {(() => void) | null} [update] gives the new data to uPlot
 */

const height = 120;
const minTop = 0.01; // of an axis, so that the noise of an idle cluster stays flat
const ink = {line: '#7376ee', fill: '#7376ee22', grid: '#8890a822', mark: '#8890a8'}; // for both themes

/** @param {number} seconds */
const clock = seconds => new Date(seconds * 1000).toLocaleTimeString('en-GB');

/**
 * data is [seconds, values]. The scale goes up to total, if there is one; marks are seconds. A screen reader gets the figures in words.
 * A value that is null was not measured, and leaves a gap.
 * @param {string} title
 * @param {[number[], (number | null)[]]} data
 * @param {(value: number) => string} format
 * @param {{total?: number, steps?: number[], marks?: number[]}} [options]
 */
export function chart(title, data, format, {total, steps, marks = []} = {}) {
  /** @type {View} */
  const view = Object.assign(state(`chart ${title}`, {}), {data, total, marks});
  const [times, values] = data;
  const at = Math.min(view.cursor ?? Infinity, times.length - 1);
  const measured = values.filter(value => value !== null);
  if (!measured.length) return h('figure.card', {key: title}, h('figcaption', h('span.muted', title)), h('p.empty.plot', 'Not measured'));
  const reading = values[at] === null ? 'not measured' : [h('b', format(values[at])), total && h('span.muted', ` of ${format(total)}`)];
  const summary = `${format(Math.min(...measured))} to ${format(Math.max(...measured))} in the last ${duration((times.at(-1) - times[0]) * 1000)}`;
  view.update?.();
  return h('figure.card', {key: title},
    h('figcaption', h('span.muted', title, view.cursor != null && ` at ${clock(times[at])}`), h('span', reading)),
    times.length < 2 ? h('p.empty.plot', 'Measuring…')
      : session.Libraries ? h('div.plot', {role: 'img', 'aria-label': summary, mount: (element, signal) => plot(element, signal, view, format, steps)})
        : [line(view), h('small.muted', summary)]);
}

/**
 * @param {(number | null)[]} values
 * @returns {number[][]} the indexes of each stretch without a gap
 */
function measuredRuns(values) {
  /** @type {number[][]} */
  const runs = [[]];
  for (const [index, value] of values.entries()) {
    if (value === null) runs.push([]);
    else runs.at(-1).push(index);
  }
  return runs.filter(run => run.length > 0);
}

/** @param {View} view */
function line({data: [times, values], total = 0, marks}) {
  const top = Math.max(minTop, total, ...values);
  /** @param {number} t */
  const x = t => (100 * (t - times[0])) / (times.at(-1) - times[0]);
  const runs = measuredRuns(values);
  /** @param {number[]} run */
  const points = run => run.map(i => `${x(times[i])},${98 - (90 * values[i]) / top}`).join(' ');
  /** @param {number[]} run */
  const area = run => `M${x(times[run[0]])},100 ${points(run)}V100`;
  return h('svg.plot', {viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true'},
    h('path', {d: runs.map(area).join(''), fill: ink.fill}),
    h('path', {d: `${total ? `M0,${98 - (90 * total) / top}H100` : ''}${marks.map(t => `M${x(t)},0V100`).join('')}`, stroke: ink.mark, 'stroke-dasharray': 4, 'vector-effect': 'non-scaling-stroke'}),
    h('path', {d: runs.map(run => `M${points(run)}`).join(''), fill: 'none', stroke: ink.line, 'stroke-width': 2, 'vector-effect': 'non-scaling-stroke'}));
}

/**
 * Dashed lines: across at the total, upright at each mark.
 * @param {import('uplot')} u
 * @param {View} view
 */
function guides(u, {total, marks}) {
  const {ctx, bbox: box} = u;
  const across = total ? `M${box.left},${u.valToPos(total, 'y', true)}h${box.width}` : '';
  ctx.save();
  Object.assign(ctx, {strokeStyle: ink.mark, lineWidth: devicePixelRatio}).setLineDash([4 * devicePixelRatio]);
  ctx.stroke(new Path2D(across + marks.map(t => `M${u.valToPos(t, 'x', true)},${box.top}v${box.height}`).join('')));
  ctx.restore();
}

/**
 * @param {HTMLElement} element
 * @param {AbortSignal} signal
 * @param {View} view
 * @param {(value: number) => string} format
 * @param {number[]} [steps]
 */
async function plot(element, signal, view, format, steps) {
  const [{default: UPlot}] = await Promise.all([import('./lib/uPlot.esm.js'), loadStyle('/static/lib/uPlot.min.css')]);
  if (signal.aborted) return;
  const style = getComputedStyle(element);
  const axis = {stroke: () => style.color, font: `11px ${style.fontFamily}`, ticks: {show: false}};
  const u = new UPlot({
    width: element.clientWidth,
    height,
    padding: [8, 24, 0, 0],
    legend: {show: false},
    cursor: {y: false, drag: {x: false}},
    scales: {y: {range: (_, min, max) => [0, max || view.total ? 1.15 * Math.max(minTop, max, view.total ?? 0) : 1]}},
    series: [{}, {stroke: ink.line, fill: ink.fill, width: 2, points: {show: false}}],
    axes: [
      {...axis, size: 22, space: 80, grid: {show: false}, values: (_, ticks) => ticks.map(t => clock(t).replace(/:00$/, ''))},
      {...axis, size: 56, space: 24, ...(steps && {incrs: steps}), grid: {stroke: ink.grid, width: 1}, values: (_, ticks) => ticks.map(format)},
    ],
    hooks: {draw: [drawn => guides(drawn, view)], setCursor: [({cursor}) => cursor.idx !== view.cursor && ((view.cursor = cursor.idx), redraw())]},
  }, view.data, element);
  const observer = new ResizeObserver(() => u.setSize({width: element.clientWidth, height}));
  observer.observe(element);
  view.update = () => u.setData(view.data);
  signal.addEventListener('abort', () => (observer.disconnect(), u.destroy(), (view.update = null)));
}
