// An admin backs up and restores a project folder and an anonymous volume. team.mjs runs these steps, and has made the target.

import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import {eventually, skein} from './walk.mjs';

const folder = `${process.env.SCRATCH}/album`;
const file = `
x-skein:
  backup: {to: shelf, schedule: "off"}
  binds: {./app.db: node}
services:
  web:
    image: box:1
    command: [sleep, 1h]
    stop_signal: SIGKILL
    volumes: [./uploads:/uploads, /thumbs, ./app.db:/app.db]
    deploy:
      placement: {constraints: [node.labels.apps == here]}
      update_config: {monitor: 1s}
`;

/** @param {string} text */
const write = text => skein(`exec album_web -- sh -c 'echo ${text} | tee /uploads/f /thumbs/f /app.db'`);

/**
 * @param {string} name of the mount point
 * @param {string} text
 */
const holds = (name, text) => eventually(async () => assert.equal(await skein(`exec album_web -- cat /${name}/f`), text));

/** @param {import('./day.mjs').Person} admin */
export function volumeKinds(admin) {
  /** @param {string} name */
  const card = name => admin.page.locator(`.card:has(h2:has-text("${name}"))`).filter({hasText: 'Used by'}).filter({hasNotText: 'unused'});

  async function confirmRestore() {
    await admin.answer('Restore');
    assert.match(await admin.page.locator('dialog :is(.note.good, .note.bad)').first().innerText(), /former data is kept/);
    await admin.finish('Close');
  }

  /** @param {string} name of the mount point */
  async function backUpAndRestore(name) {
    await write('in-file');
    await admin.go('volumes');
    await admin.press('Back up', admin.row(name, 'album_web'));
    const [download] = await Promise.all([admin.page.waitForEvent('download'), admin.follow('Download', admin.page)]);
    const archive = await download.path();
    await write('in-target');
    await admin.answer('Save to shelf');
    await admin.see('backed up', 'dialog .note.good');
    await admin.finish('Close');

    await admin.press('Restore', admin.row(name, 'album_web'));
    await admin.page.locator('[name=file]').setInputFiles(archive);
    await confirmRestore();
    await holds(name, 'in-file');

    await admin.go('apps/album/data');
    await admin.press('Restore', card(name));
    await admin.page.locator('[name=backup]').selectOption('0');
    await admin.page.locator('[name=others]').selectOption('together');
    await admin.check(`restore-${name}`);
    await confirmRestore();
    await holds(name, 'in-target');
  }

  return {
    async 'a single file is shown without a backup'() {
      await fs.mkdir(folder);
      await fs.writeFile(`${folder}/compose.yaml`, file);
      await fs.writeFile(`${folder}/app.db`, '');
      await skein(`deploy -q -f ${folder}/compose.yaml album --allow ${folder}/app.db`);
      await write('first');

      await admin.go('apps/album/data');
      await card('uploads').getByText('no backup yet').waitFor();
      await card('thumbs').getByText('no backup yet').waitFor();
      await card('app.db').getByText('Only folders').waitFor();
      assert.equal(await card('app.db').getByRole('button').count(), 0);
      await admin.check('app-data-kinds');
    },

    'back up and restore a project folder': () => backUpAndRestore('uploads'),
    'back up and restore an anonymous volume': () => backUpAndRestore('thumbs'),
  };
}
