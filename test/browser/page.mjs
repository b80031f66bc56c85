// A user's walk through the page, on a cluster of a manager and two workers. browser_test.go runs it.

import assert from 'node:assert/strict';
import {existsSync} from 'node:fs';
import fs from 'node:fs/promises';
import {actionSteps} from './actions.mjs';
import {newPage, serve} from './driver.mjs';
import {machineSteps} from './machines.mjs';
import {outageSteps} from './truth.mjs';
import {markup, person, skein, walk} from './walk.mjs';

const {env} = process;
const {page, go, see, row, press, follow, answer, finish, fill, ask, check} = await person('127.0.0.1');
let changeNotices = 0;

page.on('websocket', socket => socket.url().includes('/changes') && socket.on('framereceived', ({payload}) => typeof payload !== 'string' && changeNotices++));

async function useTerminal(box, worker) {
  await press('Connect');
  await see('/ #', box);
  await page.getByLabel('Terminal input').pressSequentially('echo $((6*7))$NODE\n');
  await see(`42${worker}`, box);
}

// One that runs a task of shop_web.
async function busyWorker() {
  const nodes = await skein('service ps shop_web --filter desired-state=running --format {{.Node}}');
  return nodes.split('\n')[0];
}

async function rolloutEnds() {
  await page.locator('.heading .title', {hasText: /^shop_web\s*healthy$/}).waitFor();
}

// Opens the fields behind a plan's summary.
async function unfoldPlan() {
  await see('The plan of the managers', 'dialog');
  for (const summary of await page.locator('dialog summary').all()) await summary.click();
}

/**
 * Gives the page a fixed answer while look runs, for what this cluster cannot bring about.
 * @param {RegExp} path
 * @param {unknown} json
 * @param {() => Promise<void>} look
 */
async function withAnswer(path, json, look) {
  await page.route(path, route => route.fulfill({json}));
  await look();
  await page.unroute(path);
}

const steps = {
  async 'log in once'() {
    const address = await serve();
    await page.goto(address);
    await see('No apps yet');
    const menu = page.getByRole('navigation', {name: 'Main'}).getByRole('link');
    assert.deepEqual(await menu.allInnerTexts(), ['Apps', 'Deploys', 'Routes', 'Volumes', 'Events', 'Cluster']);
    await see(/^root\b/, '.account');
    await follow('Cluster', page);
    await see('None may fail');
    assert.doesNotMatch(page.url(), /login/);
    assert.equal(await page.evaluate(() => document.cookie), '');
    const other = await newPage();
    await other.goto(address);
    await other.getByText('This address is used').waitFor();
    await other.close();
  },

  async 'build and pull an image'() {
    await fs.cp(env.BUSYBOX, `${env.SCRATCH}/box/bin/busybox`, {dereference: true});
    await follow('Images', page);
    await press('Build');
    await fill('tag', 'box:1');
    await page.getByLabel('Folder').setInputFiles(`${env.SCRATCH}/box`);
    await fill('dockerfile', 'FROM scratch\nCOPPY bin /bin');
    await answer('Build');
    await see('unknown instruction', 'dialog .note');
    await answer('Back');
    await fill('dockerfile', 'FROM scratch\nCOPY bin /bin\nRUN ["/bin/busybox", "--install", "-s", "/bin"]');
    await check('build');
    await answer('Build');
    await see('Built box:1');
    await finish('Close');
    await press('Pull');
    await fill('image', env.PULL_IMAGE);
    await answer('Pull');
    await see(`Pulled ${env.PULL_IMAGE}`);
    await finish('Close');
    await row(env.PULL_IMAGE).waitFor();
    await check('images');
    await follow('Builds');
    await press('Log', row('box:1', 'succeeded'));
    await see('COPY bin /bin', 'dialog');
    await page.keyboard.press('Escape');
  },

  async 'watch a rolling update'() {
    await go('services');
    await skein('deploy -f testdata/compose.yaml');
    await follow('shop_web');
    await press('Update');
    await fill('env', 'NODE={{.Node.Hostname}}\n# pasted\nexport VERSION=v2');
    await answer('Show plan');
    await unfoldPlan();
    await see('v2', 'ins');
    await see('The next deploy of stack shop takes this back', 'dialog');
    await check('plan');
    assert.doesNotMatch(await skein('service inspect shop_web'), /VERSION=v2/);
    await finish('Update');
    await see('1 of 3 tasks up to date');
    await check('rollout');
    await skein('service update -d --update-delay 0s --update-parallelism 0 shop_web');
    await rolloutEnds();
    assert.ok(changeNotices > 1, 'the page hears of changes');
  },

  async 'scale with the keyboard'() {
    await page.getByRole('button', {name: 'Scale'}).press('Enter');
    await page.locator('[name=replicas]:focus').waitFor();
    await page.locator('dialog .primary:enabled').waitFor();
    await page.keyboard.press('Enter');
    await see('has that number of replicas already', 'dialog');
    for (const key of ['ArrowUp', 'ArrowUp', 'Enter']) await page.keyboard.press(key);
    await see(/Create \d tasks? on/);
    await page.locator('dialog').getByRole('button', {name: 'Scale', disabled: false}).press('Enter');
    await see('5 of 5 tasks running');
    await page.locator('main button:focus', {hasText: 'Scale'}).waitFor();
  },

  async 'find a service by its app'() {
    await follow('Apps', page);
    await row('shop', 'healthy').waitFor();
    const published = `${await skein('info -f {{.Swarm.NodeAddr}}')}:8081`;
    await row('shop.test', published, 'port 8082 only on 127.0.0.1').waitFor();
    assert.deepEqual(await row('shop').getByRole('link').allInnerTexts(), ['shop', 'shop.test', published]);
    await check('apps');
    await follow('shop');
    await row('web', '5/5', published).waitFor();
    await check('app');
    await press('Why?');
    await see('shop: healthy', 'dialog');
    await finish('Close');
    await press('Edit file');
    await see('Deployed', 'dialog');
    await fill('text', 'services: {other: {image: "box:1", command: [echo, $HOME]}}');
    await answer('Show plan');
    await see('"HOME" variable is not set', 'dialog');
    await finish('Cancel');
  },

  async "read a plan's summary, and its fields on request"() {
    const Changes = [
      {Kind: 'service', Name: 'shop_web', Action: 'update', Summary: [`${markup} changed`], Fields: [{Path: 'Raw', New: 'raw'}]},
      {Kind: 'secret', Name: 'copy', Action: 'create', Internal: true},
      {Kind: 'service', Name: 'of_older_manager', Action: 'update', Fields: [{Path: 'Image', New: 'box:2'}]},
    ];
    await withAnswer(/\/plan$/, {Changes}, async () => {
      await press('Restart', row('web'));
      await see(`${markup} changed`, 'dialog');
      await see('box:2', 'dialog');
      assert.doesNotMatch(await page.locator('dialog').innerText(), /raw|copy/);
      await check('plan-summary');
      await unfoldPlan();
      assert.match(await page.locator('dialog').innerText(), /raw[^]*copy/);
      await finish('Cancel');
    });
    await follow('web');
  },

  async 'search the logs of all replicas'() {
    await follow('Logs');
    await see(markup, '.log');
    await see(`serving v2 on ${await busyWorker()}`, '.log');
    await check('logs');
    await page.keyboard.type('/v2 on');
    await see(/^v2 on$/, '.log');
    assert.doesNotMatch(await page.locator('.log').innerText(), /serving v1|<img/);
  },

  async 'read the log of a task on another node, and type in its terminal'() {
    const worker = await busyWorker();
    await follow('Tasks');
    await row(worker, 'running').getByRole('link').first().click();
    await see(`serving v2 on ${worker}`, '.log');
    await follow('Terminal');
    await see('Connect runs');
    const simple = page.getByLabel('Line by line');
    if (existsSync('../../cmd/cli/ui/static/lib/xterm.mjs')) { // the build has xterm
      await useTerminal('.xterm-rows', worker);
      await check('terminal');
      await simple.check();
    }
    await useTerminal('pre.screen', worker);
    await page.keyboard.type('exit 7\n');
    await see('ended with exit code 7');
    await check('simple-terminal');
  },

  async 'refuse a plan that is out of date, roll back and restart'() {
    await go('services/shop_web/revisions');
    await press('Restart');
    await unfoldPlan();
    await see('ForceUpdate', 'dialog');
    await skein('service scale -d shop_web=3');
    await answer('Restart');
    await see('changed meanwhile');
    await finish('Cancel');
    await press('Roll back');
    await unfoldPlan();
    await see('+ 5', 'dialog');
    await finish('Roll back');
    assert.equal(await skein('service inspect -f {{.Spec.Mode.Replicated.Replicas}} shop_web'), '5');
    await press('Restart');
    await finish('Restart');
    await row('current', 'ForceUpdate').waitFor();
    await check('revisions');
    await rolloutEnds();
  },

  async 'see why a deploy has failed, and why a task waits'() {
    await assert.rejects(skein('deploy -f testdata/compose.yaml', {MIGRATE: 'echo no table orders; exit 3'}));
    await skein('service create -d --name hungry --reserve-memory 9000G box:1 true');
    await go('deploys');
    await row(/failed|rolled back/).getByRole('link').click();
    await see('no table orders', '.cause pre');
    await check('failed-deploy');
    await go('services/hungry');
    await see(/no suitable node/);
    await press('Why?');
    await see('--reserve-memory', 'dialog pre');
    await check('why');
    await finish('Close');
  },

  async 'browse a volume'() {
    await skein(`run --network none --name writer -v data:/v box:1 sh -c 'mkdir "/v/a #1"; cd /v/a*; echo "${markup} ü" >"${markup}.html"; ln -s /etc link'`);
    await skein('service create -d --name keeper --constraint node.role==worker --mount src=kept,dst=/v box:1 sleep 1h');
    await go('volumes');
    await row('kept', 'ready', 'keeper').waitFor();
    await check('volumes');
    await skein('service rm keeper');
    await follow('data');
    await follow('a #1');
    await press(`${markup}.html`);
    await see(`${markup} ü`, 'dialog');
    await finish('Close');
    await check('volume');
    const [download] = await Promise.all([page.waitForEvent('download'), follow('Download')]);
    assert.equal(await fs.readFile(await download.path(), 'utf8'), `${markup} ü\n`);
  },

  async 'open the addresses that releases have had'() {
    const [task] = (await skein('service ps -q --no-trunc --filter desired-state=running shop_web')).split('\n');
    const image = await skein('image inspect -f {{.Id}} box:1');
    for (const [place, title, text, entry] of [
      ['overview', 'Cluster', 'Memory of tasks'],
      ['apps/shop/history', 'shop', 'shop.1', 'Apps'],
      ['map', 'Map', 'shop_web.'],
      ['services', 'Services', 'healthy'],
      ['deploys', 'Deploys', 'shop.1'],
      ['jobs', 'Jobs', '30 2 29 2 *'],
      ['nodes', 'Nodes', 'leader'],
      ['routes', 'Routes', 'shop.test'],
      ['secrets', 'Secrets', 'shop_password'],
      ['volumes', 'Volumes', 'kept'],
      ['networks/shop_default', 'shop_default', 'Paths between its nodes', 'Networks'],
      ['events', 'Events', 'volume create'],
      ['containers', 'Containers', 'writer'],
      ['images/cluster', 'Images', 'box:1'],
      [`image/${image}`, 'box:1', 'COPY', 'Images'],
      [`task/${task}/details`, 'shop_web.', 'Desired state', 'Services'],
    ]) {
      await go(place);
      await see(title, 'h1');
      await see(text, 'main');
      await see(entry ?? title, '.sidebar [aria-current]');
      await check(`at-${place.split('/')[0]}`);
    }
  },

  ...machineSteps({page, go, see, row, press, ask, check, withAnswer}),

  async 'see what the loss of a machine does'() {
    await go('apps/shop');
    await see('If a machine is lost', 'h2');
    const apps = JSON.parse((await ask('GET', '/api/skein/apps?survival=shop')).text);
    const web = apps.find(app => app.Stack === 'shop').Services.find(service => service.Name === 'shop_web');
    await row('web', web.Survival.Nodes[0], web.Survival.Survives ? 'survives' : 'stops').waitFor();

    await go('nodes');
    await see('Nodes', 'h1');
    web.Survival = {Nodes: ['n9'], Survives: false, Risks: [{Node: 'n9', Cause: 'quorum', Text: 'no quorum', Fix: 'add managers'}]};
    await withAnswer(/skein\/apps\?survival/, apps, async () => {
      await go('apps/shop');
      await row('web', 'n9', 'stops').waitFor();
      await see('add managers');
      await check('app-survival');
    });
    await go('nodes');
    await see('Nodes', 'h1');
  },

  async 'see that a deploy is stuck, and who started it'() {
    const running = {Revision: 9, State: 'running', Author: 'node a', ClaimedBy: 'ann@laptop', Started: new Date()};
    const apps = JSON.parse((await ask('GET', '/api/skein/apps')).text);
    apps.find(app => app.Stack === 'shop').Deploy = {...running, Stuck: 'no progress for 2m0s'};
    const history = [{...running, ID: 'shop.9', Stack: 'shop', Source: 'deploy'}];
    await withAnswer(/skein\/apps$/, apps, () => withAnswer(/skein\/deploys\?/, history, async () => {
      await go('apps');
      await row('shop', 'stuck').waitFor();
      await go('apps/shop/history');
      await row('shop.9', 'stuck', 'ann@laptop').waitFor();
      await see('no progress for 2m0s');
      await check('app-stuck');
    }));
  },

  async 'tell untagged images apart'() {
    const untagged = ['a', 'b'].map(digit => `sha256:${digit.repeat(64)}`)
      .map(Id => ({Id, RepoDigests: [`mariadb@${Id}`], Size: 1, Created: 1}));
    await withAnswer(/images\/json/, untagged, async () => {
      await go('images');
      await row('mariadb@aaaa').waitFor();
      await row('mariadb@bbbb').waitFor();
    });
  },

  async 'see no zero for a figure that was not measured'() {
    const ago = minutes => new Date(Date.now() - minutes * 60_000);
    for (const {name, before, now, cpu, memory} of [
      {name: 'no-cgroup', before: {CPUs: 0.5}, now: {}, cpu: /^0 %$/, memory: 'not measured'},
      {name: 'no-answer', before: {CPUs: 0.5, MemoryBytes: 1024}, now: {}, cpu: 'not measured', memory: 'not measured'},
      {name: 'no-task', before: {MemoryBytes: 1024}, now: {Tasks: 0}, cpu: /^0 %$/, memory: /^0 B$/},
    ]) {
      const Points = [before, before, now].map((use, i) => ({Time: ago(3 - i), Tasks: 1, CPUs: 0, MemoryBytes: 0, ...use}));
      await go('secrets');
      await withAnswer(/skein\/series/, [{Points}], async () => {
        await go('services/shop_web/usage');
        await see(cpu, 'figure:has-text("CPU")');
        await see(memory, 'figure:has-text("Memory")');
        await check(`usage-${name}`);
      });
    }
  },

  async 'check the cluster, and choose a time'() {
    await go('overview');
    await Promise.all([page.waitForRequest(/since=6h/), page.getByLabel('Time', {exact: true}).selectOption('6h')]);
    await press('Check all');
    await see('service hungry', 'dialog');
    await check('doctor');
    await finish('Close');
  },

  async 'search kept logs and the audit log'() {
    await go('services/shop_web/search'); // a released address
    await page.getByLabel('Search logs').fill('serving v1');
    await see(/^serving v1$/, '.log');

    await go('events/audit');
    await fill('pattern', 'update');
    await press('Search');
    await row('update').waitFor();
    await check('audit');
  },

  ...actionSteps({page, go, see, row, press, answer, finish, fill}),

  ...outageSteps({page, go, see, check}),

  async 'drain a node'() {
    const worker = await busyWorker();
    await go(`nodes/${worker}`);
    await press('Drain');
    await see(`from ${worker} to`, 'dialog');
    await finish('Drain');
    await see('No tasks.');
  },

  async 'log out, and have the rights of a reader'() {
    await press('Log out', page);
    await see('Log in', 'h1');
    await skein('user create ann --role read:shop');
    await page.goto(await serve({SKEIN_TOKEN: await skein('token create ann')}));
    await follow('shop');
    await row('web', '8081').waitFor();
    assert.equal(await page.locator('main').getByText(/^(Restart|Scale|Terminal)$/).count(), 0);
    await follow('web');
    await see('tasks running');
    assert.deepEqual(await page.locator('.heading button').allInnerTexts(), ['Why?']);
    await go('services/hungry');
    await see('no such service');
    await go('volumes/data');
    await see(/admin/, '[role=alert]');
  },

  async 'use a machine without a cluster'() {
    const alone = {SKEIN_HOST: env.WORKER_HOST};
    await skein('swarm leave', alone);
    await skein(`create --name site ${env.PULL_IMAGE}`, alone);
    await page.goto(await serve(alone));
    await see('In no cluster');
    await press('Start', row('site', 'created'));
    await row('site', 'running').waitFor();
    await check('desktop');
  },
};

await walk(steps);
