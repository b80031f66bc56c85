// What the managers have measured, and their alerts.

import {url} from '../api.js';
import {chart} from '../chart.js';
import {h} from '../dom.js';
import {valuesOf} from '../figures.js';
import {bytes, number, plain} from '../format.js';
import {badge, empty, linkTo, load, muted, note, optional, select, time} from '../parts.js';
import {state} from '../route.js';
import {redraw} from '../store.js';
import {table} from '../table.js';

const byteSteps = Array.from({length: 50}, (_, power) => 2 ** power);

const spans = [['15m', 'Last 15 minutes'], ['1h', 'Last hour'], ['6h', 'Last 6 hours']];
const chosen = () => state('charts', {span: '1h'});

// Nothing, where the user may not see them.
export function clusterCharts() {
  /** @type {series.Series[]} */
  const [series] = optional(url`/api/skein/series?since=${chosen().span}`, {slow: true});
  return [series?.Points?.length > 0 && toolbar(), chartsOf(series)];
}

/**
 * @param {'node' | 'service'} kind
 * @param {string} id
 * @param {swarm.Limit} [limits] those of one task
 * @param {Content} [tools] more controls, beside the choice of the time
 */
export function charts(kind, id, limits, tools) {
  const path = url`/api/skein/series?kind=${kind}&ref=${id}&since=${chosen().span}`;
  /** @param {series.Series[]} answer */
  const draw = ([series]) => [chartsOf(series, limits), !series?.Points?.length && empty('Nothing is measured yet.')];
  return [toolbar(tools), load(path, draw, {slow: true})];
}

/** @param {Content} [tools] */
function toolbar(tools) {
  const chooser = select('Time', spans, chosen().span, span => {
    chosen().span = span;
    redraw();
  });
  return h('div.tools', {key: 'span'}, tools, chooser, muted('Dashed lines mark the limit, and deploys.'));
}

/**
 * @param {series.Series | undefined} series
 * @param {swarm.Limit} [limits]
 */
function chartsOf(series, limits = {}) {
  const points = series?.Points ?? [];
  const last = points.at(-1);
  const problem = series?.Problem && note('warn', plain(series.Problem));
  if (!last) return problem;
  const times = points.map(p => Date.parse(p.Time) / 1000);
  const marks = optional('/api/skein/deploys').filter(d => series.Kind !== 'service' || d.Stack === series.Stack)
    .map(d => Date.parse(d.Started) / 1000).filter(t => t >= times[0] && t <= times.at(-1));
  /**
   * @param {string} title
   * @param {import('../figures.js').Figure} field
   * @param {(value: number) => string} format
   * @param {number} [total]
   * @param {number[]} [steps]
   */
  const draw = (title, field, format, total, steps) => chart(title, [times, valuesOf(series, field)], format, {total: total || undefined, steps, marks});
  return [
    problem,
    h('div.charts', {key: 'charts'},
      draw('CPU of tasks', 'CPUs', n => `${number(n * 100)} %`, last.TotalCPUs || (last.Tasks * limits.NanoCPUs) / 1e9),
      draw('Memory of tasks', 'MemoryBytes', bytes, last.TotalMemoryBytes || last.Tasks * limits.MemoryBytes, byteSteps),
      points.some(p => p.TotalDiskBytes) && draw('Disk', 'DiskBytes', bytes, last.TotalDiskBytes, byteSteps),
      points.some(p => p.RequestsPerSecond) && [
        draw('Requests', 'RequestsPerSecond', n => `${number(n)}/s`),
        draw('Errors', 'ErrorsPerSecond', n => `${number(n)}/s`),
        draw('Latency, 95th percentile', 'P95Seconds', n => `${number(n * 1000)} ms`),
      ]),
  ];
}

/**
 * @param {alert.Alert[]} list
 * @param {string} [name]
 */
export const alertTable = (list, name = 'alerts') => table(name, list, {
  Alert: a => a.Kind.replace('-', '\u00a0'),
  State: a => (a.Silenced ? badge('silenced', 'warn') : badge(a.State, a.State === 'firing' ? 'bad' : 'good')),
  Object: a => linkTo(a.ObjectType, a.ObjectType === 'node' ? a.ObjectID : a.Object, a.Object || a.ObjectType),
  Since: a => time(a.ResolvedAt ?? a.FiredAt),
  Message: a => plain(a.Message),
});
