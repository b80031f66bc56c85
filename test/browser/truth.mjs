// Steps on what the page could get wrong by working it out itself. team.mjs runs truthSteps, and page.mjs runs outageSteps.

import assert from 'node:assert/strict';
import {execFile} from 'node:child_process';
import fs from 'node:fs/promises';
import {promisify} from 'node:util';
import {eventually, skein} from './walk.mjs';

const {env} = process;
const nodes = JSON.parse(env.NODES);
const run = promisify(execFile);
const counter = 'i=0; while :; do echo count=$((i+=1)); sleep 0.5; done';

// Only the second version counts, since a service's log also has the lines of its former tasks.
const file = version => `services:
  web:
    image: box:1
    stop_signal: SIGKILL
    command: [sh, -c, 'test $$VERSION != broken || exit 3; echo key=$$KEY; httpd; test $$VERSION = second || exec sleep 1h; ${counter.replaceAll('$', () => '$$')}']
    environment: {VERSION: ${version}, KEY: $PASSWORD}
    routes: ["tally.test:80"]
    deploy:
      placement: {constraints: [node.labels.apps == here]}
      labels: {skein.node.down-grace: 1h, skein.drain.timeout: 1s}
      update_config: {monitor: 1s}
      rollback_config: {monitor: 1s}
  report:
    image: box:1
    command: [echo]
    deploy: {mode: replicated-job}
    x-skein: {cron: {schedule: "30 2 * * *"}}
`;

async function deploy(version) {
  await fs.writeFile(`${env.SCRATCH}/tally.yaml`, file(version));
  await skein('deploy -q -f "$SCRATCH/tally.yaml" tally');
}

// The node's containers go on running. This works once for a node, since it gets another pid. The links of nodes are in the namespace of the Go test.
async function withoutDaemon(node, meanwhile) {
  process.kill(node.pid, 'SIGKILL');
  await meanwhile();
  await run('nsenter', [`--net=/proc/${process.ppid}/ns/net`, env.SKEIN, 'dev', 'start', '--name', env.CLUSTER, node.name]);
}

const buttons = ({page}, name) => page.locator('main').getByRole('button', {name}).allInnerTexts();
const counts = async ({page}) => [...(await page.locator('.log').innerText()).matchAll(/count=(\d+)/g)].map(match => Number(match[1]));

// Waits until the open log shows a line that is written from now on. No line before it may be missing or doubled.
async function assertFollows(person, service) {
  let newest;
  await eventually(async () => ([, newest] = (await skein(`service logs --raw --tail 1 ${service}`)).match(/count=(\d+)/)));
  await person.see(new RegExp(`count=${Number(newest) + 2}$`), '.log');

  const shown = await counts(person);
  assert.deepEqual(shown, shown.map((_, i) => shown[0] + i));
}

export function outageSteps(person) {
  const {page, go, see, check} = person;
  return {
    async "follow a log through the daemon's restart"() {
      await skein(`service create --name counter --constraint node.role==worker --stop-signal SIGKILL box:1 sh -c '${counter}'`);
      await go('services/counter/logs');
      await see('count=', '.log');
      const [first] = await counts(person);

      await withoutDaemon(nodes[0], () => see('the logs continue when it is back', '.log'));
      await assertFollows(person, 'counter');
      assert.equal((await counts(person))[0], first);
      await skein('service rm counter');
    },

    async "read a container's log to its end"() {
      await skein('run --network none --name speaker box:1 echo last words');
      await go('containers/speaker');
      await see('last words', '.log');
      await see('1 line. The log has ended.');
      await skein('rm speaker');
    },

    async 'be told that events are missing'() {
      const path = /api\/nodes$/;
      await page.route(path, route => route.fulfill({status: 503, json: {message: 'no manager answers'}}));
      await go('events');
      await see('Newer events may be missing', '[role=alert]');
      await check('events-outage');
      await page.unroute(path);
    },
  };
}

export function truthSteps({admin, deployer, reader}) {
  return {
    async 'see a rolled-back deploy, and no way back from the first revision'() {
      await deploy('first');
      await assert.rejects(deploy('broken'));
      for (const person of [reader, deployer]) {
        await person.go('apps');
        await person.row('tally', 'healthy', 'rolled back').waitFor();
      }
      await deployer.check('apps-rolled-back');

      await Promise.all([deployer.page.waitForResponse(/tally\?rollback/), deployer.go('apps/tally/history')]);
      await deployer.row('tally.2', 'rolled back').waitFor();
      await deployer.check('history-without-rollback');
      assert.deepEqual(await buttons(deployer, /Roll back/), []);
    },

    async 'see the changes of the next deploy as its plan had them'() {
      await deploy('second');
      await deployer.page.getByRole('button', {name: 'Roll back to 1'}).waitFor();
      assert.deepEqual(await buttons(deployer, /Roll back/), ['Roll back', 'Roll back to 1']);

      await deployer.go('deploys/tally.3/changes');
      await deployer.see(/first.*second/, '.change');
      assert.doesNotMatch(await deployer.page.locator('.change').allTextContents().then(String), /broken/);
      await deployer.check('deploy-changes');
    },

    async 'find a request among many, and see one that was cut'() {
      const visit = `"$BUSYBOX" wget -Y off -qO- --header 'Host: tally.test' http://127.0.0.1`;
      await run('nsenter', [`--net=/run/netns/${nodes[2].namespace}`, 'sh', '-c', `${visit}/rare; for i in $(seq 110); do ${visit}/often; done; true`]);
      await deployer.go('apps/tally/requests');
      await deployer.page.getByLabel('Filter requests').fill('rare');
      await deployer.row('tally.test/rare').waitFor();
      await deployer.page.getByLabel('Filter requests').fill('never');
      await deployer.see(/Nothing matches among the newest 11\d requests/);
      await deployer.check('requests-no-match');

      const path = /status=cut/;
      const now = new Date();
      const Requests = [{Time: now, Duration: 5e9, Status: 200, Cut: 'response', Method: 'GET', Host: 'tally.test', Path: '/never', Client: '', Task: ''}];
      await deployer.page.route(path, route => route.fulfill({json: {Since: now, Until: now, Nodes: [], Requests}}));
      await deployer.page.getByLabel('Show', {exact: true}).selectOption('Cut by a drain');
      await deployer.see('200 cut', '.badge.warn');
      await deployer.page.unroute(path);

      await deployer.page.getByLabel('Show', {exact: true}).selectOption('Server errors (5xx)');
      await deployer.see('No server errors in this period');
    },

    async 'scale without a false warning, and see a frozen job'() {
      await deployer.go('services/tally_web');
      await deployer.press('Scale');
      await deployer.fill('replicas', '0');
      await deployer.answer('Show plan');
      await deployer.see('The plan of the managers', 'dialog');
      assert.doesNotMatch(await deployer.page.locator('dialog').innerText(), /takes this back/);
      await deployer.finish('Cancel');

      await skein('freeze tally_report');
      await reader.go('jobs/tally_report');
      await reader.see('frozen', '.heading');
      assert.doesNotMatch(await reader.page.locator('.heading').innerText(), /next/);
      await reader.check('job-frozen');
    },

    async 'a pause does not move the start of a task'() {
      const [task] = (await skein('service ps -q --no-trunc --filter desired-state=running tally_web')).split('\n');
      const status = async () => JSON.parse(await skein(`inspect --type task -f '{{json .Status}}' ${task}`));
      const before = await status();
      const onWorker = verb => skein(`${verb} ${before.ContainerStatus.ContainerID}`, {SKEIN_HOST: nodes[2].socket});

      await onWorker('pause');
      await eventually(async () => assert.match((await status()).Err, /paused/));
      await onWorker('unpause');
      await eventually(async () => assert.ok(!(await status()).Err));
      assert.equal((await status()).Timestamp, before.Timestamp);
    },

    async "a reader gets no value in a container's log"() {
      const [task] = (await skein('service ps -q --no-trunc --filter desired-state=running tally_web')).split('\n');
      await reader.go(`containers/${await skein(`inspect --type task -f {{.Status.ContainerStatus.ContainerID}} ${task}`)}`);
      await reader.see('key=(hidden)', '.log');
    },

    // This comes before the manager's restart, since a new leader gives silent nodes more time.
    async "see since when a node is down, and keep the Map's filter"() {
      await admin.go('map');
      await admin.page.getByLabel('Filter tasks').fill('tally');
      await admin.go('nodes');
      await withoutDaemon(nodes[1], async () => {
        await admin.see(/marked down .* ago/, '.condition');
        await admin.check('node-down-since');
      });
      await admin.row(`${env.CLUSTER}-n2`, 'ready').waitFor();

      await admin.page.goBack();
      assert.equal(await admin.page.getByLabel('Filter tasks').inputValue(), 'tally');
    },

    async 'stop following a log, and follow it through a restart of the manager'() {
      await reader.go('apps/tally/logs');
      await reader.see('count=', '.log');
      await reader.page.getByLabel('Follow').uncheck();
      await reader.page.getByLabel('Service').selectOption('web');
      await reader.see('Tick Follow to see new lines');
      await reader.check('logs-not-followed');
      const [first] = await counts(reader);

      await reader.page.getByLabel('Follow').check();
      await assertFollows(reader, 'tally_web');
      await withoutDaemon(nodes[0], () => reader.see('The connection was lost'));
      await assertFollows(reader, 'tally_web');
      assert.equal((await counts(reader))[0], first);
    },

    async 'bring a removed app back'() {
      await skein('stack rm tally');
      await reader.go('apps/tally');
      await reader.see('no services', '.heading');
      await reader.row('tally.3').waitFor();
      assert.deepEqual(await reader.page.locator('.heading button').allInnerTexts(), []);

      await deployer.go('apps/tally/file');
      await deployer.see('VERSION: second');
      await deployer.follow('History');
      await deployer.check('app-removed');
      await deployer.press('Bring back');
      await deployer.finish('Roll back');
      await deployer.see('succeeded', '.heading .badge');
      assert.equal(await skein(`exec tally_web -- sh -c 'echo $VERSION'`), 'second');
      await skein('stack rm tally');
    },
  };
}
