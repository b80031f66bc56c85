// What the cluster still has must be found: old lines of a log, and the variables and backups of a removed app.
// team.mjs runs these steps, and has made the image and the recovery key.

import assert from 'node:assert/strict';
import {execFile} from 'node:child_process';
import fs from 'node:fs/promises';
import {promisify} from 'node:util';
import {eventually, skein} from './walk.mjs';

const {env} = process;

// Its first lines are older than the 200 that the log shows.
const file = `name: diary
services:
  db:
    image: box:1
    command: [sh, -c, 'echo "early A.c (1)"; echo "early abc"; echo key=$$KEY; seq 300; printf "%05000d far-end\\n" 0; exec sleep 1h']
    stop_signal: SIGKILL
    environment: {KEY: $PASSWORD}
    volumes: [pages:/pages]
    deploy:
      placement: {constraints: [node.role == manager]}
      update_config: {monitor: 1s}
volumes:
  pages:
    x-skein: {backup: {to: bucket, schedule: "off"}}
`;

const note = () => skein('exec diary_db -- cat /pages/note');

/** Kills the daemon of a node, and starts it again. The links of nodes are in the namespace of the Go test. */
async function withoutDaemon(name, meanwhile) {
  const rows = (await skein(`dev ls --format '{{.Cluster}} {{.Name}} {{.PID}}'`)).split('\n').map(row => row.split(' '));
  const pid = Number(rows.find(([cluster, node]) => cluster === env.CLUSTER && node === name)[2]);
  assert.ok(pid > 1, `the daemon of ${name} does not run`);

  process.kill(pid, 'SIGKILL');
  await meanwhile();
  await promisify(execFile)('nsenter', [`--net=/proc/${process.ppid}/ns/net`, env.SKEIN, 'dev', 'start', '--name', env.CLUSTER, name]);
}

async function search({page, see}, text, verdict) {
  await page.getByLabel('Search logs').fill(text);
  await see(verdict, 'main');
}

export function keptSteps({admin, deployer, reader}) {
  const pages = () => admin.page.locator('.card', {has: admin.page.getByRole('heading', {name: 'diary_pages', exact: true})});

  async function restoreNewest() {
    await pages().getByText('in bucket').waitFor();
    await admin.press('Restore', pages());
    await admin.page.locator('[name=backup]').selectOption('0');
    await admin.answer('Restore');
    assert.match(await admin.page.locator('dialog :is(.note.good, .note.bad, [role=alert])').first().innerText(), /restored on node/);
    await admin.finish('Close');
  }

  return {
    async 'a search finds old lines, and says how far it has looked'() {
      await skein('user update ann@example.test --role-add deploy:diary');
      await skein('user update bob --role-add read:diary');
      await skein('backup target set --recovery-key "$SCRATCH/key" --state-schedule off bucket "$BUCKET"');
      await fs.mkdir(`${env.SCRATCH}/diary`);
      await fs.writeFile(`${env.SCRATCH}/diary/compose.yaml`, file);
      await skein('deploy -q -f "$SCRATCH/diary/compose.yaml"');

      await reader.go('apps/diary/logs');
      await reader.see('[…]', '.log');
      assert.doesNotMatch(await reader.page.locator('.log').innerText(), /early|far-end/);

      await search(reader, 'a.c (', /^1 line found. Searched back to .*20\d\d/);
      await reader.see('early A.c (1)', '.log');
      await reader.check('log-search');
      await search(reader, 'hunter2', /^0 lines found/);
      await search(reader, 'far-end', /^1 line found/);
      await reader.see(/\[…\] 0+ far-end/, '.log');

      await reader.go(`task/${await skein('service ps -q --no-trunc diary_db')}`);
      await reader.see('[…]', '.log');
      await search(reader, 'early', /^2 lines found/);
    },

    async "a job's log shows its output when its node is back"() {
      await skein(`service create --name diary_job -l com.docker.stack.namespace=diary --mode replicated-job \
        --constraint node.hostname==$CLUSTER-n2 box:1 echo job is done`);
      const task = await skein('service ps -q --no-trunc diary_job');

      await withoutDaemon('n2', async () => {
        await reader.go('apps/diary/logs');
        await deployer.go(`task/${task}`);
        for (const {see} of [reader, deployer]) await see('does not respond', '.log');

        await admin.go('apps/diary/logs');
        await search(admin, 'job is done', `The search is not complete: node ${env.CLUSTER}-n2`);
      });
      for (const {see} of [reader, deployer]) await see('job is done', '.log');
      await deployer.see('The log has ended');
    },

    async 'a removed app shows its variables, and restores its backup from S3'() {
      await skein(`exec diary_db -- sh -c 'echo saved >/pages/note'`);
      await admin.go('apps/diary/data');
      await admin.press('Back up', pages());
      await admin.see('to "bucket"', '#notice .good');
      await skein(`exec diary_db -- sh -c 'echo spoiled >/pages/note'`);
      await skein('stack rm diary');

      await deployer.go('apps/diary/variables');
      await deployer.see('The app is removed');
      await deployer.press('Show', deployer.row('PASSWORD'));
      await deployer.see('hunter2', 'dialog');
      await deployer.finish('Close');
      assert.match(await skein('env ls --stack diary'), /PASSWORD +\(hidden\)/);
      assert.equal((await reader.ask('GET', '/api/skein/stacks/diary/record?show-credentials=true')).status, 403);

      await admin.see('no services', '.heading');
      await restoreNewest();
      await admin.check('removed-data');
      await admin.go('volumes/diary_pages');
      await admin.see('in bucket', '.card');

      await skein('deploy -q -f "$SCRATCH/diary/compose.yaml"');
      await eventually(async () => assert.equal(await note(), 'saved'));
    },

    async 'the backup of a deleted volume is restored too'() {
      await skein('stack rm --volumes diary');
      await admin.go('apps/diary/data');
      await pages().getByText('no copy').waitFor();
      await restoreNewest();
      await pages().getByText('unused').waitFor();

      await skein('backup target rm bucket');
      await Promise.all([admin, deployer, reader].map(({go}) => go('apps')));
    },
  };
}
