// The Compose files of an app, as they were deployed.

import {url} from '../../api.js';
import {h} from '../../dom.js';
import {plain} from '../../format.js';
import {card, code, empty, link, load, note, optional, output, time} from '../../parts.js';
import {deployedBy} from '../tasks.js';
import {recordPath} from './model.js';

/** @param {string} stack */
export function fileTab(stack) {
  return load(recordPath(stack), (/** @type {project.Record} */ {Source: source}) => {
    if (!source?.Files) return empty('No file is recorded yet. The next ', code('skein deploy'), ' stores it.');
    /** @param {project.SourceFile} file */
    const draw = ({Name, Text}) => card(plain(Name), output(plain(Name), numberedLines(Text)));
    return [origin(source), source.Files.map(draw)];
  });
}

/** @param {string} text */
const numberedLines = text => plain(text).trimEnd().split('\n').map(line => h('span.line', `${line}\n`));

/**
 * Says who has sent the files, and whether they still describe the stack.
 * @param {project.Source} source
 */
export function origin({Deploy, Author, Time, Profiles, Outdated}) {
  // Only the history knows the person, and it may have dropped an old deploy.
  const {ClaimedBy} = /** @type {project.Deploy} */ (optional(url`/api/skein/deploys/${Deploy}`));
  const sent = [
    'Deployed ', time(Time), ` by ${deployedBy({Author, ClaimedBy})}, as `, link(Deploy, 'deploys', Deploy), '.',
    Profiles?.length > 0 && ` Profiles: ${Profiles.join(', ')}.`,
  ];
  if (!Outdated) return h('p.muted', sent);
  return note('warn', sent, ' A later deploy has sent no file, so this one may take its changes back.');
}
