// What the managers have measured, and their alerts.

import {url} from '../api.js';
import {chart} from '../chart.js';
import {h} from '../dom.js';
import {bytes, number, plain} from '../format.js';
import {badge, empty, link, load, note, optional, time} from '../parts.js';
import {table} from '../table.js';

const byteSteps = Array.from({length: 50}, (_, power) => 2 ** power);

// Nothing, where the daemon is too old or the user may not see them.
export const clusterCharts = () => chartsOf(optional('/api/skein/series?since=1h', {slow: true})[0]);

export const charts = (kind, id) => load(url`/api/skein/series?kind=${kind}&ref=${id}&since=1h`,
  ([series]) => [chartsOf(series), !series?.Points?.length && empty('Nothing is measured yet.')], {slow: true});

function chartsOf(series) {
  const points = series?.Points ?? [];
  const last = points.at(-1);
  const of = field => [points.map(p => Date.parse(p.Time) / 1000), points.map(p => p[field] ?? 0)];
  const requests = points.some(p => p.RequestsPerSecond);
  return [series?.Problem && note('warn', plain(series.Problem)), last && h('div.charts', {key: 'charts'},
    chart('CPU of tasks', of('CPUs'), n => `${number(n * 100)} %`, {total: last.TotalCPUs}),
    chart('Memory of tasks', of('MemoryBytes'), bytes, {total: last.TotalMemoryBytes, steps: byteSteps}),
    last.TotalDiskBytes && chart('Disk', of('DiskBytes'), bytes, {total: last.TotalDiskBytes, steps: byteSteps}),
    requests && [
      chart('Requests', of('RequestsPerSecond'), n => `${number(n)}/s`),
      chart('Errors', of('ErrorsPerSecond'), n => `${number(n)}/s`),
      chart('Latency, 95th percentile', of('P95Seconds'), n => `${number(n * 1000)} ms`),
    ])];
}

const placeOf = a => ({node: ['nodes', a.ObjectID], service: ['services', a.Object], stack: ['deploys'], certificate: ['routes']})[a.ObjectType] ?? ['nodes'];

export const alertTable = list => table('alerts', list, {
  Alert: a => a.Kind.replace('-', '\u00a0'),
  State: a => badge(a.State, a.State === 'firing' ? 'bad' : 'good'),
  Object: a => link(a.Object || a.ObjectType, ...placeOf(a)),
  Since: a => time(a.ResolvedAt ?? a.FiredAt),
  Message: a => plain(a.Message),
});
