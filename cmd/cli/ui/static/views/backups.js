// Saving and restoring a volume of the cluster: with a file of the browser's, or with the target that its stack names.

import {get, post, url, withKey} from '../api.js';
import {action, dialog, field, notify} from '../dialog.js';
import {h} from '../dom.js';
import {count, plain, sentence} from '../format.js';
import {badge, button, lines, muted, note} from '../parts.js';
import {me, read} from '../store.js';

/** Lists the data without backups too. Its entries have no target. */
export const statusPath = '/api/skein/backups/status?unprotected=true';

const maxListed = 5; // backups of a volume

/**
 * Skein copies named volumes, anonymous volumes and project folders, but no single file, other path or cluster volume.
 * @param {volume.Volume} v
 * @param {backup.Status[]} statuses
 */
function canBackUp(v, statuses) {
  if (v.Kind !== 'bind') return v.Kind !== 'cluster';
  return Boolean(v.Folder) && !statuses.some(s => s.Name === v.Name && s.Unprotected === 'single-file');
}

/**
 * An admin chooses between a file and the target, and can restore. A deployer can start the backup that the stack has.
 * @param {volume.Volume} v
 * @param {backup.Status[]} statuses
 * @param {{atOnce?: boolean}} [options] atOnce: an admin gets no choice either, if the volume has a target
 */
export function backUpButtons(v, statuses, {atOnce = false} = {}) {
  const status = statuses.find(s => s.Service && s.Name === v.Name && s.Target);
  const mayCopy = me().admin && canBackUp(v, statuses);
  const startsAtOnce = status && !status.CannotRun && (atOnce || !mayCopy) && me().mayBackUp(status.Stack, v.Name);

  return [
    startsAtOnce && action('Back up', () => backUpNow(v.Name, {Volumes: [v.Name]})),
    !startsAtOnce && mayCopy && !v.OutOfReach && button('Back up', () => backUp(v)),
    mayCopy && button('Restore', () => restore(v)),
  ];
}

/**
 * @param {string} name of the app or the volume
 * @param {{Stack: string} | {Volumes: string[]}} selection
 */
export async function backUpNow(name, selection) {
  notify(`Backing up ${name}…`, 'busy');
  /** @type {backup.Outcome[]} */
  const list = await post('/api/skein/backups/run', selection);
  const text = list.map(outcome => `${outcome.Subjects.join(', ')}: ${plain(outcome.Message)}`).join(' ');
  notify(text, list.some(outcome => outcome.Failed) ? 'bad' : 'good');
}

/**
 * Routes are matched after one decoding, so the slashes of a folder are escaped twice.
 * @param {string} name
 */
const nameInPath = name => (name.startsWith('/') ? encodeURIComponent(name) : name);

/**
 * The target of new backups, which only a service's settings name. A download must work even while the leader cannot tell it.
 * @param {volume.Volume} v
 * @returns {Promise<string | undefined>}
 */
async function targetOf(v) {
  try {
    const statuses = await get('/api/skein/backups/status');
    return statuses?.find(s => s.Service && s.Name === v.Name && !s.CannotRun)?.Target;
  } catch {
    return undefined;
  }
}

/**
 * The targets themselves are asked, so the backups of a removed app are found too. The status is 404 if nothing has that name.
 * @param {string} name of a volume
 */
const historyPath = name => url`/api/skein/clustervolumes/history?name=${name}`;

/** @param {volume.History} [history] */
const backupsIn = history => history?.Points?.filter(point => point.Kind === 'backup' || point.Kind === 'dump') ?? [];

/**
 * @param {volume.History} [history]
 * @param {RequestError} [error] of the request for it
 */
function gapsIn(history, error) {
  const gaps = error && error.status !== 404 ? [error.message] : history?.Gaps ?? [];
  return gaps.map(text => note('warn', sentence(plain(text))));
}

/** @param {volume.Point} point */
function describeBackup({Time, Node, Target, Kind, Cluster}) {
  const parts = [new Date(Time).toLocaleString(), Kind === 'dump' && 'a dump', `of ${plain(Node)}`, `in ${Target}`, Cluster && 'by another cluster'];
  return parts.filter(Boolean).join(', ');
}

/**
 * Lists the newest backups of a volume, for an admin.
 * @param {string} name
 */
export function savedBackups(name) {
  /** @type {{data?: volume.History, error?: RequestError}} */
  const {data: history, error} = read(historyPath(name), {slow: true});
  if (!history && !error) return h('span.muted.loading', 'Loading…');

  const saved = backupsIn(history);
  const gaps = gapsIn(history, error);
  return [
    lines(saved.slice(0, maxListed).map(describeBackup)),
    saved.length > maxListed && muted(`"Restore" offers ${count(saved.length - maxListed, 'older one')} too.`),
    saved.length + gaps.length === 0 && 'none',
    gaps,
  ];
}

/** @param {backup.Outcome[]} list */
const outcomes = list => ({body: list.map(o => note(o.Failed ? 'bad' : 'good', `${o.Subjects.join(', ')}: ${plain(o.Message)}`))});

/** @param {volume.Volume} v */
const backUp = v => dialog(`Back up ${v.Name}`, async () => {
  const target = await targetOf(v);
  /**
   * @param {volume.Copy} c
   * @param {number} pause
   * @param {string} text
   */
  const download = (c, pause, text) => h('a', {
    href: withKey(url`/api/skein/volumes/${nameInPath(v.Name)}/backup?node=${c.NodeID}&pause=${pause}`),
    download: `${v.Name.split('/').pop()}.tar.zst`,
  }, text);
  /** @param {volume.Copy} c */
  const offer = c => h('p', `The copy on ${plain(c.Node)} `, badge(c.State), ' ', download(c, 0, 'Download'), ' · ', download(c, 1, 'Pause and download'));
  return {
    body: [
      v.Copies.filter(c => ['ready', 'spare', 'conflict'].includes(c.State)).map(offer),
      muted('A download is not encrypted. For a database, choose to pause its containers, which makes the copy crash-consistent.'),
    ],
    verb: target && `Save to ${target}`,
    submit: async () => outcomes(await post('/api/skein/backups/run', {Volumes: [v.Name]})),
  };
});

/** @param {volume.Volume} v */
const restore = v => dialog(`Restore ${v.Name}`, async () => {
  /** @type {volume.History | undefined} */
  let history;
  /** @type {RequestError | undefined} */
  let problem; // a file must work while the target does not
  try {
    history = await get(historyPath(v.Name));
  } catch (error) {
    problem = error;
  }
  const saved = backupsIn(history);
  const inUse = v.Copies.filter(c => c.State !== 'spare');
  return {
    body: [
      gapsIn(history, problem),
      saved.length > 0 && field('Backup', 'backup', {options: [['', 'The file below'], ...saved.map((b, i) => [i, describeBackup(b)])]}),
      saved.some(b => b.Members.length > 1 || b.Missing > 0) && field('If the backup has other named volumes or folders', 'others', {
        options: [['', 'Stop, and name them'], ['together', 'Restore them too (--together)'], ['only', 'Restore only this volume (--only)']],
      }),
      field('File', 'file', {type: 'file', hint: 'A tar archive, plain or in gzip or zstd.'}),
      inUse.length > 1 && field('Copy that the file replaces', 'from', {options: inUse.map(c => [c.NodeID, c.Node])}),
      v.Copies.length > 0 && note('warn', 'The tasks of the volume start again on the restored data. Its present data is kept as a spare.'),
    ],
    verb: 'Restore',
    danger: true,
    async submit({backup, others, file: {files: [file]}, from}) {
      const b = backup?.value ? saved[Number(backup.value)] : undefined;
      if (!b === !file) throw new Error(saved.length ? 'choose either a backup or a file' : 'choose a file');
      if (file) return fromFile(v, file, from?.value);
      return outcomes(await post('/api/skein/backups/restore', {
        Volumes: [v.Name], At: b.Time, Target: b.Target, From: b.Node, Cluster: b.Cluster,
        Confirmed: b.Members.map(member => member.File), // A dump and a backup of files can have the same time.
        Together: others?.value === 'together',
        Only: others?.value === 'only',
      }));
    },
  };
});

/**
 * The steps of skein volume restore --replace.
 * @param {volume.Volume} volume
 * @param {File} file
 * @param {string} [From]
 */
async function fromFile({Name, Stack = ''}, file, From) {
  /** @type {volume.Outcome} */
  const to = await post('/api/skein/clustervolumes/place', {Name, From, Force: true});

  // There is a spare only if the volume has data to replace.
  const address = to.Spare ?
    url`/api/skein/volumes/${nameInPath(to.Spare)}/restore?node=${to.NodeID}` :
    url`/api/skein/volumes/${nameInPath(Name)}/restore?node=${to.NodeID}&replace=1&stack=${Stack}`;
  /** @type {endpoint.VolumeRestored} */
  const unpacked = await post(address, file);

  let aside = unpacked?.Aside;
  if (to.Replaces) {
    /** @type {volume.Outcome} */
    const adopted = await post('/api/skein/clustervolumes/adopt', {Name, From, Node: to.NodeID, Spare: to.Spare, Force: true}).catch(error => {
      throw new Error(`the archive is restored on ${to.Node} as ${to.Spare ?? Name}, but its services may not use it yet: ${error.message}`);
    });
    aside ||= adopted.Aside;
  }
  return {body: note('good', `${Name} is restored on ${to.Node}.`, aside && ` The former data is kept as ${aside}.`)};
}
