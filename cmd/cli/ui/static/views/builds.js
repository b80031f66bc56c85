import {request, url} from '../api.js';
import {dialog, field, progress} from '../dialog.js';
import {bytes, count, duration, plain, sum} from '../format.js';
import {badge, button, load, time} from '../parts.js';
import {table} from '../table.js';

// As in builds.go, but before the upload.
const maxBytes = 1 << 30;
const maxFiles = 20_000;

/** @param {Fields} fields */
function context({folder, remote, dockerfile}) {
  /** @type {Map<string, Blob>} */
  const files = new Map([...folder.files].map(file => [file.webkitRelativePath.replace(/^[^/]*\//, ''), file]));
  if (files.size && remote.value) throw new Error('give a folder or a URL, not both');
  if (dockerfile.value.trim()) files.set('Dockerfile', new Blob([dockerfile.value]));
  if (!remote.value && !files.has('Dockerfile')) throw new Error('there is no Dockerfile: type one, or choose a folder or a URL that has one');
  const total = sum([...files.values()], file => file.size);
  if (total > maxBytes || files.size > maxFiles) {
    throw new Error(`the folder has ${bytes(total)} in ${count(files.size, 'file')}, and the page takes ${bytes(maxBytes)} in ${count(maxFiles, 'file')}: use skein build`);
  }
  const form = new FormData();
  for (const [path, file] of files) form.append(encodeURIComponent(path), file, 'file');
  return form;
}

export const build = () => dialog('Build an image', () => ({
  body: [
    field('Name', 'tag', {required: true, placeholder: 'shop/web:1'}),
    field('Folder', 'folder', {type: 'file', webkitdirectory: true}),
    field('Or the URL of a Git repository or an archive', 'remote', {type: 'url'}),
    field('Dockerfile', 'dockerfile', {rows: 6, hint: 'Leave it empty to use that of the context.'}),
    field('Stage', 'stage', {placeholder: 'the last one'}),
  ],
  verb: 'Build',
  submit(fields) {
    const [tag, form] = [fields.tag.value.trim(), context(fields)];
    return progress(signal => request('POST', url`/builds?tag=${tag}&url=${fields.remote.value}&target=${fields.stage.value.trim()}`, form, signal),
      {running: 'Building. Close cancels.', done: `Built ${tag}.`});
  },
}));

/** @param {Build} b */
const showLog = b => dialog(`Build of ${b.Image || b.ID}`, () => progress(signal => request('GET', url`/builds/${b.ID}`, null, signal), {}));

export const builds = () => load('/builds', list => table('builds', list, {
  Image: b => b.Image.replace(/docker\.io\/(library\/)?/g, '') || 'unnamed',
  State: b => badge(!b.Ended ? 'building' : b.Error ? 'failed' : 'succeeded'),
  Started: b => time(b.Started),
  Took: b => b.Ended && duration(Date.parse(b.Ended) - Date.parse(b.Started)),
  Result: b => b.Ended && plain(b.Error ?? `${count(b.Steps, 'step')}, ${b.Cached} cached`),
  Actions: b => button('Log', () => showLog(b)),
}));
