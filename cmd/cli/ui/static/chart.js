// A figure over time: uPlot where the build has it, otherwise a line without axes.

import {session} from './api.js';
import {h, loadStyle} from './dom.js';
import {duration} from './format.js';
import {state} from './route.js';
import {redraw} from './store.js';

const height = 120;
const minTop = 0.01; // of an axis, so that the noise of an idle cluster stays flat
const ink = {line: '#7376ee', fill: '#7376ee22', grid: '#8890a822'}; // for both themes
const clock = seconds => new Date(seconds * 1000).toLocaleTimeString('en-GB');

// data is [seconds, values]. A screen reader gets the figures in words.
export function chart(title, data, format, {total, steps} = {}) {
  const view = Object.assign(state(`chart ${title}`, {}), {data});
  const [times, values] = data;
  const at = Math.min(view.cursor ?? Infinity, times.length - 1);
  const summary = `${format(Math.min(...values))} to ${format(Math.max(...values))} in the last ${duration((times.at(-1) - times[0]) * 1000)}`;
  view.update?.();
  return h('figure.card', {key: title},
    h('figcaption', h('span.muted', title, view.cursor != null && ` at ${clock(times[at])}`), h('span', h('b', format(values[at])), total && h('span.muted', ` of ${format(total)}`))),
    times.length < 2 ? h('p.empty.plot', 'Measuring…')
      : session.Libraries ? h('div.plot', {role: 'img', 'aria-label': summary, mount: (element, signal) => plot(element, signal, view, format, steps)})
        : [line(times, values), h('small.muted', summary)]);
}

function line(times, values) {
  const top = Math.max(minTop, ...values);
  const points = times.map((t, i) => `${(100 * (t - times[0])) / (times.at(-1) - times[0])},${98 - (90 * values[i]) / top}`).join(' ');
  return h('svg.plot', {viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true'},
    h('path', {d: `M0,100 ${points} 100,100`, fill: ink.fill}),
    h('path', {d: `M${points}`, fill: 'none', stroke: ink.line, 'stroke-width': 2, 'vector-effect': 'non-scaling-stroke'}));
}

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
    scales: {y: {range: (_, min, max) => [0, max ? Math.max(minTop, max * 1.15) : 1]}},
    series: [{}, {stroke: ink.line, fill: ink.fill, width: 2, points: {show: false}}],
    axes: [
      {...axis, size: 22, space: 80, grid: {show: false}, values: (_, ticks) => ticks.map(t => clock(t).replace(/:00$/, ''))},
      {...axis, size: 56, space: 24, ...(steps && {incrs: steps}), grid: {stroke: ink.grid, width: 1}, values: (_, ticks) => ticks.map(format)},
    ],
    hooks: {setCursor: [({cursor}) => cursor.idx !== view.cursor && ((view.cursor = cursor.idx), redraw())]},
  }, view.data, element);
  const observer = new ResizeObserver(() => u.setSize({width: element.clientWidth, height}));
  observer.observe(element);
  view.update = () => u.setData(view.data);
  signal.addEventListener('abort', () => (observer.disconnect(), u.destroy(), (view.update = null)));
}
