// A team's day on the page of one app. An admin has deployed it from a folder that no browser has.
// After each change the tasks themselves are asked what they have. team.mjs runs these steps.

import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import {eventually, skein} from './walk.mjs';

/** @typedef {Awaited<ReturnType<typeof import('./walk.mjs').person>>} Person */

const folder = `${process.env.SCRATCH}/notes`;
const file = await fs.readFile('testdata/notes.yaml', 'utf8');

// Each of production's private values has "hunter2" in it, which no checked view may show.
const deployed = {key: 'hunter2-first', zone: 'north', theme: 'plain', salt: 'hunter2-salt', motd: 'hi', build: 'one'};
const checkout = {
  'compose.yaml': file,
  Dockerfile: 'FROM box:1\nCOPY build /build',
  build: deployed.build,
  '.env': `PAYMENT_KEY=${deployed.key}`,
  'web.env': `ZONE=${deployed.zone}`,
  'salt.txt': deployed.salt,
  'conf/motd': deployed.motd,
};

/** @param {Record<string, string>} files */
async function writeFiles(files) {
  await fs.mkdir(`${folder}/conf`, {recursive: true});
  for (const [name, text] of Object.entries(files)) await fs.writeFile(`${folder}/${name}`, text);
}

/**
 * @param {string} stack
 * @param {typeof deployed} expected
 */
function assertTaskHas(stack, expected) {
  const script = 'echo $PAYMENT_KEY $ZONE $THEME $(cat /run/secrets/salt) $(cat /etc/notes/motd) $(cat /build)';
  return eventually(async () => {
    const [key, zone, theme, salt, motd, build] = (await skein(`exec ${stack}_web -- sh -c '${script}'`)).split(' ');
    assert.deepEqual({key, zone, theme, salt, motd, build}, expected);
  });
}

/** @param {Person} person who has just started a deploy */
async function deploySucceeds(person) {
  await person.see('Deploy notes.', 'h1');
  await person.see('succeeded', '.heading .badge');
}

/** @param {{admin: Person, deployer: Person, reader: Person}} team */
export function teamDay({admin, deployer, reader}) {
  const production = {...deployed};
  const databaseTasks = () => skein('service ps -q notes_db');
  let firstDatabaseTasks;
  return {
    async 'deploy an app from its folder'() {
      await writeFiles(checkout);
      await skein(`deploy -q -f ${folder}/compose.yaml notes`);
      await assertTaskHas('notes', production);
      firstDatabaseTasks = await databaseTasks();
      await deployer.go('apps/notes');
      await deployer.row('web', 'healthy').waitFor();
      await deployer.follow('Logs');
      await deployer.see('web.1 web is up', '.log');
      await deployer.see('db.1 db is up', '.log');
      await deployer.check('app-logs');
      await deployer.follow('File');
      await deployer.see('PAYMENT_KEY: ${PAYMENT_KEY}');
      await deployer.check('app-file');
    },

    async 'change variables'() {
      await deployer.follow('Variables');
      await deployer.press('Add variables', deployer.page.getByRole('region', {name: 'Previews'}));
      await deployer.fill('variables', 'PAYMENT_KEY="sandbox');
      await deployer.answer('Save');
      await deployer.see('add the closing quote', 'dialog [role=alert]');
      await deployer.fill('variables', '# for tests\nexport PAYMENT_KEY="sandbox"');
      await deployer.finish('Save');
      await deployer.row('PAYMENT_KEY', 'ann@').waitFor();
      await deployer.check('app-variables');
      await deployer.press('Show', deployer.row('PAYMENT_KEY'));
      await deployer.see(production.key, 'dialog');
      await deployer.finish('Close');

      production.key = 'hunter2-second';
      await deployer.press('Change', deployer.row('PAYMENT_KEY'));
      await deployer.fill('value', production.key);
      await deployer.finish('Save');
      await deploySucceeds(deployer);
      await assertTaskHas('notes', production);
    },

    async 'rotate a secret'() {
      production.salt = 'hunter2-rotated';
      await admin.go('secrets');
      await admin.row('notes_salt').waitFor();
      assert.match(await skein('secret ls --filter label=io.skein.stack.file'), /motd/);
      assert.equal(await admin.row('motd').count(), 0, 'a project file is listed as a secret');
      await admin.go('secrets/secrets/notes_salt');
      await admin.press('Rotate');
      await admin.fill('value', production.salt);
      await admin.finish('Rotate');
      await assertTaskHas('notes', production);
      // A rollback keeps only a rotation that has rolled out.
      const updateState = () => skein('service inspect -f {{.UpdateStatus.State}} notes_web');
      await eventually(async () => assert.equal(await updateState(), 'completed'));
    },

    async 'edit the file, and keep what came from the folder'() {
      await writeFiles({build: 'two', 'salt.txt': 'branch'});
      await skein(`build -q -t notes-web ${folder}`); // the image's name now means a build that nobody has deployed
      await deployer.go('apps/notes');
      await deployer.press('Edit file');
      assert.equal(await deployer.page.locator('[name=text]').inputValue(), file);
      await deployer.answer('Show plan');
      await deployer.see('The plan of the managers', 'dialog');
      // A user's first deploy labels the database's volumes with their stack, which replaces no task.
      const changes = await deployer.page.locator('dialog .change').allTextContents();
      assert.doesNotMatch(changes.join(), /notes_web|Secret|File|Restart/);
      await deployer.answer('Back');

      production.theme = 'dark';
      await deployer.fill('text', file.replace('THEME: plain', 'THEME: dark'));
      await deployer.answer('Show plan');
      await deployer.see('THEME', 'dialog .change');
      await deployer.check('app-plan');
      await deployer.finish('Deploy');
      await deploySucceeds(deployer);
      await assertTaskHas('notes', production);
    },

    async 'make a preview, and remove it'() {
      await skein(`deploy -q -f ${folder}/compose.yaml --preview pr-1 notes`);
      await assertTaskHas('notes--pr-1', {...deployed, key: 'sandbox', salt: 'branch', build: 'two'});
      await deployer.go('apps/notes/previews');
      await deployer.row('pr-1').waitFor();
      await admin.go('apps/notes/previews');
      await admin.check('app-previews');
      await admin.press('Remove', admin.row('pr-1'));
      await admin.fill('again', 'pr-1');
      await admin.finish('Remove');
      await deployer.see('No previews');
      await assertTaskHas('notes', production);
    },

    async 'roll the edit back, but neither the variable nor the secret'() {
      production.theme = deployed.theme;
      await deployer.follow('History');
      await deployer.row('notes.2', 'PAYMENT_KEY', 'ann@').waitFor();
      await deployer.check('app-history');
      await deployer.press('Roll back');
      await deployer.finish('Roll back');
      await deploySucceeds(deployer);
      await assertTaskHas('notes', production);
      assert.equal(await databaseTasks(), firstDatabaseTasks);
      await deployer.go('apps/notes/file');
      await deployer.see('THEME: plain');
    },

    async 'back up as a deployer'() {
      const volume = name => `.card:has(h2:text-is("notes_${name}"))`;
      await deployer.follow('Data');
      await deployer.see(/^no backup$/, volume('cache'));
      await deployer.press('Back up now');
      await deployer.see('notes_rows', '#notice .good');
      await deployer.see('backed up', volume('rows'));
      assert.match(await skein('backup ls'), /notes_rows/);
      await deployer.check('app-data');
      const [answer] = await Promise.all([deployer.page.waitForResponse(/backups\/run/), deployer.press('Back up')]);
      assert.deepEqual((await answer.json()).map(o => [o.Subjects, Boolean(o.Failed)]), [[['notes_rows'], false]]);
    },

    async "open a terminal, scale and restart on the app's page"() {
      const runningTasks = async () => (await skein('service ps -q --filter desired-state=running notes_web')).split('\n');
      await deployer.follow('Overview');
      await deployer.press('Terminal', deployer.row('web'));
      await deployer.press('Connect');
      await deployer.see('/ #');
      await deployer.page.getByLabel('Terminal input').pressSequentially('echo in-$ZONE\n');
      await deployer.see(`in-${production.zone}`);
      await deployer.check('app-terminal');

      await deployer.follow('Overview');
      const [first] = await runningTasks();
      await deployer.press('Restart', deployer.row('web'));
      await deployer.finish('Restart');
      await eventually(async () => assert.ok(!(await runningTasks()).includes(first)));
      await deployer.press('Scale', deployer.row('web'));
      await deployer.fill('replicas', '2');
      await deployer.answer('Show plan');
      await deployer.finish('Scale');
      await deployer.row('web', '2/2').waitFor();
      await deployer.check('app-actions');
      assert.equal(await databaseTasks(), firstDatabaseTasks);
    },

    async 'a reader gets none of the values'() {
      const paths = new Set();
      const notePath = request => request.url().includes('/api/') && paths.add(request.url());
      reader.page.on('request', notePath);
      for (const [place, text] of Object.entries({
        'apps/notes': 'Services', 'apps/notes/logs': 'web is up', 'apps/notes/variables': 'deploy:notes',
        'apps/notes/history': 'notes.2', 'apps/notes/data': 'backed up', 'deploys/notes.2': 'Steps',
        'services/notes_web/json': 'PAYMENT_KEY',
      })) {
        await reader.go(place);
        await reader.see(text, 'main');
        assert.equal(await reader.page.getByRole('button', {name: /Edit|Remove|Roll back|Back up|Show|Restart|Scale|Terminal|^Stop$/}).count(), 0);
      }
      reader.page.off('request', notePath);
      assert.ok(paths.size > 0);
      for (const path of paths) assert.doesNotMatch((await reader.ask('GET', path)).text, /hunter2/, path);
      for (const [method, path, body] of [
        ['GET', '/api/skein/stacks/notes/record?show-credentials=true'],
        ['GET', '/api/skein/stacks/notes/diff?show-credentials=true'],
        ['POST', '/api/skein/stacks/notes/variables', {Unset: ['PAYMENT_KEY']}],
        ['POST', '/api/skein/backups/run', {Stack: 'notes'}],
        ['POST', '/api/skein/stacks/notes/stop'],
        ['POST', '/api/skein/stacks/notes/start'],
      ]) assert.equal((await reader.ask(method, path, body)).status, 403, path);
    },

    async 'a deployer stops the app, and starts it again'() {
      // The stop warns of a volume that keeps no task on its node.
      await skein(`service create -d --name notes_loose --label com.docker.stack.namespace=notes --label skein.volume.home=off \
        --mount source=notes_loose,target=/loose --stop-signal SIGKILL box:1 sleep 1h`);
      await deployer.go('apps/notes');
      await deployer.press('Stop');
      await deployer.answer('Stop');
      await deployer.see('notes_loose may start on other nodes', 'dialog');
      await deployer.finish('Close');
      await deployer.see('stopped', '.heading .badge');
      await deployer.check('app-stopped');
      await eventually(async () => assert.doesNotMatch(await skein('ps --all-nodes'), /notes_(web|db)/));

      for (const place of ['apps', 'apps/notes']) {
        await reader.go(place);
        await reader.see(/Stopped .* ago by ann@/, 'main');
      }
      assert.equal(await reader.page.getByRole('button', {name: 'Start', exact: true}).count(), 0);

      await deployer.press('Start');
      await assertTaskHas('notes', production);
      await deployer.see('healthy', '.heading .badge');
    },

    async 'a locked app is not removed'() {
      await deployer.press('Remove');
      await deployer.fill('again', 'notes');
      await skein('stack lock -m stocktaking notes');
      await deployer.see('stocktaking');
      await deployer.page.locator('.heading button', {hasText: 'Remove'}).waitFor({state: 'detached'});
      await deployer.answer('Remove');
      await deployer.see('stocktaking', 'dialog [role=alert]');
      await assertTaskHas('notes', production);
      await skein('stack unlock notes');
      await deployer.finish('Remove');
      assert.doesNotMatch(await skein('service ls'), /notes/);
    },
  };
}
