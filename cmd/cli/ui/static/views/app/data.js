// How the data of an app is protected: for each volume its backups and its standby copy.

import {url} from '../../api.js';
import {action} from '../../dialog.js';
import {h} from '../../dom.js';
import {bytes, duration, plain, sentence} from '../../format.js';
import {badge, code, empty, facts, lines, link, load, note, optional, time} from '../../parts.js';
import {me, read} from '../../store.js';
import {backUpButtons, backUpNow, savedBackups, statusPath} from '../backups.js';
import {shortName} from './model.js';

/** @param {string} stack */
const volumesPath = stack => url`/api/skein/clustervolumes?stack=${stack}&external=1`;

/** @param {string} stack */
export function dataTab(stack) {
  return load([volumesPath(stack), statusPath], (/** @type {volume.Volume[]} */ volumes, statuses) => volumeCards(stack, volumes, statuses));
}

/**
 * An app that was removed with its volumes may still have their backups, which only admins can list.
 * @param {string} stack
 */
export function removedDataTab(stack) {
  if (!me().admin) return [dataTab(stack), h('p.muted', 'An admin can list and restore the backups of a removed app here.')];

  const {data: saved, error} = read('/api/skein/backups', {slow: true});
  return load([volumesPath(stack), '/api/skein/clustervolumes', statusPath], (/** @type {volume.Volume[]} */ own, all, statuses) => {
    const volumes = [...own, ...knownByBackups(stack, saved ?? [], all).filter(v => !own.some(o => o.Name === v.Name))];
    if (!volumes.length && !saved && !error) return h('p.empty.loading', 'Loading…');
    return [
      error && note('warn', `The backups of deleted volumes cannot be listed: ${plain(error.message)}`),
      volumeCards(stack, volumes, statuses),
    ];
  });
}

/**
 * A backup does not name its app. As for "skein backup restore --stack", the volume's name decides, unless another app has that volume.
 * @param {string} stack
 * @param {backup.Backup[]} saved
 * @param {volume.Volume[]} all the volumes of the cluster
 * @returns {volume.Volume[]}
 */
function knownByBackups(stack, saved, all) {
  const ofVolumes = saved.filter(b => b.Kind === 'volume' || b.Kind === 'dump');
  const names = new Set(ofVolumes.map(b => b.Subject).filter(name => name.startsWith(`${stack}_`)));

  /** @type {(name: string) => volume.Volume} */
  const volumeOf = Name => all.find(v => v.Name === Name) ?? {Name, Kind: 'volume', Copies: [], OutOfReach: true};
  return [...names].sort().map(volumeOf).filter(v => !v.Stack);
}

/**
 * @param {string} stack
 * @param {volume.Volume[]} volumes
 * @param {backup.Status[]} statuses
 */
function volumeCards(stack, volumes, statuses) {
  if (!volumes.length) return empty('This app has no volumes.');
  return h('div.columns', volumes.map(volume => volumeCard(stack, volume, statuses)));
}

/**
 * @param {string} stack
 * @param {volume.Volume} volume
 * @param {backup.Status[]} statuses
 */
function volumeCard(stack, volume, statuses) {
  const status = statuses.find(s => s.Service && s.Name === volume.Name);
  const backups = status?.Target ? status : undefined;
  const standby = volume.Standby;
  const services = [...new Set(volume.Copies.flatMap(copy => copy.Users ?? []))];
  const problems = [volume.Waiting, volume.Problem, backups?.Problem, standby?.Problem, standby?.NoQuorum];
  const inUse = services.length > 0;
  return h('section.card', {key: volume.Name},
    h('div.title', h('h2', plain(volume.Name)), inUse || backups ? backupBadge(backups) : badge(volume.Copies.length ? 'unused' : 'no copy')),
    problems.filter(Boolean).map(text => note('warn', sentence(plain(text)))),
    facts({
      'Used by': lines(services.map(name => link(shortName(stack, name), 'services', name))),
      'Stored on': lines(volume.Copies.map(describeCopy)),
      ...(backups && {
        'Last backup': backups.Last ? [time(backups.Last), ` to ${backups.Target}`] : 'never',
        'Next backup': time(backups.Next),
        Schedule: code(backups.Schedule),
        'Restore tested': describeVerification(backups),
      }),
      Backups: !inUse && !backups && me().admin && savedBackups(volume.Name),
      'Standby copy': describeStandby(standby),
    }),
    inUse && !backups && h('p.muted', adviceWithoutBackup(volume, status?.Unprotected)),
    h('div.actions', backUpButtons(volume, statuses, {atOnce: true})));
}

/**
 * A schedule protects nothing until a backup has been made.
 * @param {backup.Status} [backups]
 */
function backupBadge(backups) {
  if (!backups) return badge('no backup', 'warn');
  if (backups.Problem) return badge('backup problem', 'bad');
  return backups.Last ? badge('backed up', 'good') : badge('no backup yet', 'warn');
}

/**
 * @param {volume.Volume} volume
 * @param {string} [gap] why its data has no backups
 */
function adviceWithoutBackup({Kind, Folder}, gap) {
  if (Kind === 'cluster') return 'Its storage driver holds the data. Skein makes no backup of it.';
  if (Kind === 'bind' && !Folder) return 'Skein does not back up paths outside a project.';
  if (gap === 'single-file') return 'Only folders are backed up: put the file into a folder, and mount that.';
  if (gap === 'preview') return 'Previews get no backups.';
  if (gap === 'off') return ['It has ', code('backup: off'), '.'];
  if (!gap && Kind !== 'volume') return 'It has no backups of its own: it is a cache, no task has written to it, or it is saved with a named volume.';

  const where = gap === 'no-setting' ? 'at the top of the Compose file' : 'to the volume';
  return ['To back it up, add ', code('x-skein: {backup: {to: TARGET}}'), ` ${where}.`];
}

/** @param {backup.Status} backups */
function describeVerification({Verified, Proof}) {
  if (!Verified) return 'never';
  return Proof === 'opened' ? ['no; the archive was only read, ', time(Verified)] : time(Verified);
}

/** @param {volume.Copy} copy */
function describeCopy({Node, Size, State}) {
  return [plain(Node), Size >= 0 && `, ${bytes(Size)}`, State !== 'ready' && [' ', badge(State)]];
}

/** @param {volume.Standby} [standby] */
function describeStandby(standby) {
  if (!standby) return 'none';
  if (!standby.Node) return 'not complete yet';
  const failover = standby.Failover ? `fails over after ${duration(standby.Failover / 1e6)}` : 'manual failover';
  return [`on ${plain(standby.Node)}, as of `, time(standby.Time), `; ${failover}`];
}

/**
 * Backs up the volumes of an app that have a target. An app without any gets no button; its Data tab says what to add.
 * @param {string} stack
 */
export function backUpButton(stack) {
  const canRun = optional(statusPath).some(status => status.Stack === stack && status.Target && !status.CannotRun);
  return canRun && me().mayBackUpStack(stack) && action('Back up now', () => backUpNow(stack, {Stack: stack}));
}
