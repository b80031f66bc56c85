// What the web UI does with the password and the data of a real PostgreSQL, and with the file of its app.

import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import {serve} from './driver.mjs';
import {eventually, person, skein, walk} from './walk.mjs';

const {env} = process;
const {page, go, see, row, press, answer, finish, fill, check} = await person('127.0.0.1');

// The service web only brings the client psql.
const file = `name: crm
services:
  db:
    image: postgres:17
    environment: {POSTGRES_USER: crm, POSTGRES_PASSWORD: "\${DB_PASSWORD}"}
    volumes: ["pg:/var/lib/postgresql/data"]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, crm], interval: 500ms, start_period: 5m}
    deploy: {placement: {constraints: [node.role == manager]}, update_config: {monitor: 1s}, rollback_config: {monitor: 1s}}
  web:
    image: postgres:17
    command: [sleep, 1h]
    stop_signal: SIGKILL
    environment: {URL: "postgres://crm:\${DB_PASSWORD}@db/crm", GREETING: "\${GREETING}", SLOT: "{{.Task.Slot}}"}
    secrets: [key]
    deploy: {placement: {constraints: [node.role == manager]}, update_config: {monitor: 1s}}
secrets:
  key: {file: key.txt}
volumes:
  pg: {}
`;
const withVolume = declaration => file.replace('"pg:', '"pg2:').replace('pg: {}', `pg2: ${declaration}`);

const sql = statement => skein(`exec crm_web -- sh -c 'psql "$URL" -Atc "$0"' "$SQL"`, {SQL: statement});
const appReads = names => eventually(async () => assert.equal(await sql('SELECT name FROM customers'), names));
const tasks = async () => (await skein('stack ps -q crm')).split('\n').sort();
const succeeds = () => see('succeeded', '.heading .badge');
const lastStep = () => page.locator('dialog form:not([hidden])');
const canSubmit = () => lastStep().evaluate(form => form.checkValidity());

async function askToChange(name) {
  await go('apps/crm/variables');
  await press('Change', row(name));
}

async function showPlanOf(text) {
  await fill('text', text);
  await answer('Show plan');
}

async function edit(text) {
  await go('apps/crm');
  await press('Edit file');
  await showPlanOf(text);
}

await walk({
  async 'deploy a database with a row'() {
    await skein(env.IMPORT_POSTGRES);
    await fs.writeFile(`${env.SCRATCH}/compose.yaml`, file);
    await fs.writeFile(`${env.SCRATCH}/key.txt`, 'content of the key');
    await fs.writeFile(`${env.SCRATCH}/.env`, 'DB_PASSWORD=first-7Qx\nGREETING=Hello\n');
    await skein('deploy -q -f "$SCRATCH/compose.yaml"');
    await eventually(() => sql("CREATE TABLE customers AS SELECT 'older' AS name"));
    await page.goto(await serve());
    await see('crm');
  },

  async 'neither an empty password nor a wrong one restarts anything'() {
    const before = await tasks();
    await askToChange('DB_PASSWORD');
    await answer('Save');
    await see('an empty value would replace a deployed credential', 'dialog');

    await fill('value', 'second-8Ry');
    await answer('Save');
    await see('the database rejects that login', 'dialog');
    await check('password-refused');
    assert.deepEqual(await tasks(), before);
    await appReads('older');
  },

  async 'change the password after the database has it'() {
    await sql("ALTER ROLE crm PASSWORD 'second-8Ry'");
    await finish('Save');
    await succeeds();
    await appReads('older');
  },

  async 'a value with braces arrives as it was typed'() {
    const greeting = 'Hi {{"x"}} {{/* c */}}';
    await askToChange('GREETING');
    await fill('value', greeting);
    await finish('Save');
    await succeeds();
    assert.equal(await skein(`exec crm_web -- sh -c 'echo "$GREETING $SLOT"'`), `${greeting} 1`);
  },

  async 'the editor numbers its lines, and names a blank variable and an ignored name'() {
    await edit(file.replace('    secrets:', '    routes: ["${HOST}:80"]\n    secrets:'));
    await see(/:14:.*is no host name[^]*No value is set for HOST/, 'dialog');
    const numbers = (await page.locator('.gutter').innerText()).split('\n');
    assert.equal(numbers.at(-1), String(file.split('\n').length + 1));
    await check('editor-numbers');

    await showPlanOf(file.replace('name: crm', 'name: sales'));
    await see('"sales" renames nothing', 'dialog');
    await answer('Back');
  },

  async 'the fix of a renamed volume passes, and its box says what it does'() {
    await showPlanOf(withVolume('{name: crm_pg, external: true}'));
    await see('The plan of the managers', 'dialog');
    assert.doesNotMatch(await lastStep().innerText(), /Refused/);
    await answer('Back');

    await showPlanOf(withVolume('{}'));
    await see('{name: crm_pg, external: true}', 'dialog');
    await page.getByLabel('Go on without the data in crm_pg').check();
    await finish('Deploy anyway');
    await succeeds();
    await eventually(() => sql("CREATE TABLE customers AS SELECT 'newer' AS name"));
  },

  async 'a rollback to the older volume says so, and Cancel changes nothing'() {
    const before = await tasks();
    for (const [place, button] of [['services/crm_db', 'Roll back'], ['apps/crm/history', 'Roll back to 3']]) {
      await go(place);
      await press(button);
      await see(/crm_db would use volume crm_pg for .* written to volume crm_pg2 .* is kept, but will not be in use/, 'dialog');
      assert.equal(await canSubmit(), false);
      await check('rollback-other-data');
      await finish('Cancel');
    }
    assert.deepEqual(await tasks(), before);
    await appReads('newer');
  },

  async 'confirm it, and find the older rows and both volumes'() {
    await press('Roll back to 3');
    await page.getByLabel('Switch to the other data').check();
    await finish('Roll back');
    await succeeds();
    await appReads('older');
    assert.deepEqual((await skein('volume ls -q')).split('\n').filter(name => name.startsWith('crm_pg')).sort(), ['crm_pg', 'crm_pg2']);
  },

  async 'the editor of a removed app points to "Bring back"'() {
    await skein('stack rm crm');
    await go('apps/crm');
    await see('no services', '.heading');
    await edit(file);
    await see('choose "Bring back" first', 'dialog');
    await finish('Cancel');
  },

  async "a removed app's own file takes no changes back"() {
    const idle = 'name: idle\nservices: {web: {image: "postgres:17", deploy: {replicas: 0}}}\n';
    await fs.writeFile(`${env.SCRATCH}/idle.yaml`, idle);
    await skein('deploy -q -f "$SCRATCH/idle.yaml"');
    await skein('stack rm idle');

    await go('apps');
    await press('Deploy a file');
    await showPlanOf(idle);
    await see('The plan of the managers', 'dialog');
    assert.doesNotMatch(await lastStep().innerText(), /take their changes back/);
    assert.equal(await canSubmit(), true);
  },
});
