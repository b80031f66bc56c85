// How the data of an app is protected: for each volume its backups and its standby copy.

import {url} from '../../api.js';
import {action} from '../../dialog.js';
import {h} from '../../dom.js';
import {bytes, duration, plain, sentence} from '../../format.js';
import {badge, code, empty, facts, lines, link, load, note, optional, time} from '../../parts.js';
import {me} from '../../store.js';
import {backUpButtons, backUpNow, statusPath} from '../backups.js';
import {shortName} from './model.js';

/** @param {string} stack */
export function dataTab(stack) {
  const volumesPath = url`/api/skein/clustervolumes?stack=${stack}&external=1`;
  return load([volumesPath, statusPath], (/** @type {volume.Volume[]} */ volumes, statuses) => {
    if (!volumes.length) return empty('This app has no volumes.');
    return h('div.columns', volumes.map(volume => volumeCard(stack, volume, statuses)));
  });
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
    h('div.title', h('h2', plain(volume.Name)), inUse || backups ? backupBadge(backups) : badge('unused')),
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
  const hasTarget = optional(statusPath).some(status => status.Stack === stack && status.Target);
  return hasTarget && me().mayBackUpStack(stack) && action('Back up now', () => backUpNow(stack, {Stack: stack}));
}
