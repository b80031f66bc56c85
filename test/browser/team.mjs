// Three people use the page that the managers serve. Their browsers reach it through the proxy of a worker. browser_test.go runs it.

import assert from 'node:assert/strict';
import {execFile, spawn} from 'node:child_process';
import {once} from 'node:events';
import fs from 'node:fs/promises';
import {promisify} from 'node:util';
import {dataSteps} from './data.mjs';
import {teamDay} from './day.mjs';
import {keptSteps} from './kept.mjs';
import {volumeKinds} from './kinds.mjs';
import {startProvider} from './provider.mjs';
import {recentRequests} from './requests.mjs';
import {truthSteps} from './truth.mjs';
import {eventually, markup, person, skein, walk} from './walk.mjs';

const {env} = process;
const site = 'https://skein.test';
const nodes = JSON.parse(env.NODES);
const file = await fs.readFile('testdata/team.yaml', 'utf8');
const variables = `GREETING=${markup}\nCOMPOSE_PROFILES=data`;
// A quoted log hides the values of variables, so the markup that it must show as text differs from GREETING.
const loggedMarkup = '<img alt=y src=x>';
const [ann, bob, root] = [await person('skein.test', '127.0.0.1'), await person('skein.test'), await person('skein.test')]; // deploy:shop, read:shop, admin

// Without a node it is the namespace of the browsers.
const inside = node => (node ? `--net=/run/netns/${node.namespace}` : '--net=/proc/self/ns/net');

function relay(from, to, node) {
  return once(spawn('nsenter', [inside(node), process.execPath, 'relay.mjs', from, to], {stdio: ['pipe', 'pipe', 'inherit']}).stdout, 'data');
}

// The links of nodes are in the namespace of the Go test.
const powerOff = node => promisify(execFile)('nsenter', [`--net=/proc/${process.ppid}/ns/net`, env.SKEIN, 'dev', 'kill', '--name', env.CLUSTER, node]);

// The walk makes more entries than the 200 that the command shows by default.
const audited = line => eventually(async () => assert.match(await skein('audit --last 2000'), line));

async function byProvider(address) {
  await ann.page.context().clearCookies();
  await ann.press('Log in with 127.0.0.1');
  await ann.fill('address', address);
  await ann.press('Go on');
}

async function plan(text, values = variables) {
  await ann.fill('text', text);
  await ann.fill('variables', values);
  await ann.answer('Show plan');
}

async function refused(why, ...input) {
  await plan(...input);
  await ann.see(why, 'dialog [role=alert]');
}

async function deployEnds(id, state) {
  await ann.see(`Deploy ${id}`, 'h1');
  await ann.see(state, '.heading .badge');
}

const write = text => eventually(() => skein(`exec shop_db -- sh -c 'echo ${text} >/data/note'`));
const holds = text => eventually(async () => assert.equal(await skein('exec shop_db -- cat /data/note'), text));

await walk({
  async 'turn the page on'() {
    const [web, id] = [`${env.SCRATCH}/web`, `${env.SCRATCH}/id`];
    await Promise.all([relay(443, web), relay(web, 443, nodes[2]), relay(id, 9000), relay(9000, id, nodes[0])]);
    const issuer = await startProvider(9000, {client_id: 'skein', client_secret: 'hunter2', redirect_uris: [`${site}/oidc`]});
    await fs.cp(env.BUSYBOX, `${env.SCRATCH}/box/bin/busybox`, {dereference: true});
    await fs.writeFile(`${env.SCRATCH}/box/Dockerfile`, 'FROM scratch\nCOPY bin /bin\nRUN ["/bin/busybox", "--install", "-s", "/bin"]');
    await fs.mkdir(`${env.SCRATCH}/shelf`);
    for (const line of [
      'build -q -t box:1 "$SCRATCH/box"', 'user create root --role admin', 'cluster set preview.domain=preview.test',
      'user create ann@example.test --role deploy:shop --role deploy:notes --role deploy:tally',
      'user create bob --role read:shop --role read:notes --role read:tally',
      'certificate add "$CERTIFICATE"', 'cluster set skein.outbound.allow=127.0.0.1', 'service create -d --name bank --replicas 0 --route bank.test:80 box:1',
      'user update ann@example.test --grant-add label:skein.backup.shop_data.to=shelf --grant-add "label:skein.backup.shop_data.schedule=30 2 29 2 *"',
      'node update --label-add apps=here $CLUSTER-n3',
      'swarm recovery-key "$SCRATCH/key"', 'backup target set --recovery-key "$SCRATCH/key" --node $CLUSTER-n1 shelf "$SCRATCH/shelf"',
      `page enable --oidc-issuer ${issuer} --oidc-client skein --oidc-secret-stdin skein.test <<END\nhunter2\nEND`,
    ]) await skein(line);
    assert.match(await skein('page status'), /skein.test +12h/);
    await eventually(async () => assert.ok((await ann.page.goto(site)).ok()));
    await ann.see('You are not logged in');
    await ann.check('team-login');
  },

  async 'log in by the provider, and by links'() {
    await byProvider(`unverified${markup}@example.test`);
    await ann.see(`has not verified the mail address "unverified${markup}@example.test"`);
    await byProvider('ann@example.test');
    await ann.see('No apps yet');
    const link = await skein('page link bob');
    await bob.page.goto(link);
    await bob.see('No apps yet');
    await root.page.goto(link);
    await root.see('This link is used');
    await root.page.goto(await skein('page link root'));
    await root.row('bank').waitFor();
    for (const {page} of [ann, bob]) assert.deepEqual([/code|login/.test(page.url()), await page.evaluate(() => document.cookie)], [false, '']);
  },

  async 'add a secret, and deploy a file'() {
    await ann.go('secrets');
    await ann.press('Add a secret');
    for (const [name, text] of Object.entries({stack: 'shop', secret: 'key', value: 'hunter2 ü'})) await ann.fill(name, text);
    await ann.finish('Add');
    await ann.go('apps');
    await ann.press('Deploy a file');
    await ann.fill('stack', 'shop');
    await refused('services.web.env_file', file.replace('secrets: [key]', `env_file: ${env.SCRATCH}/key`));
    await ann.check('team-file');
    await refused('path:/srv', file.replace('data:/data', '/srv:/data'));
    await refused("belongs to the cluster's web page", file.replace('shop.test:8080', 'skein.test:8080/static'));
    await refused('variables expand to more than', `services: {web: {image: box, command: [${Array(20_000).fill('$A')}]}}`, `A=${'a'.repeat(30_000)}`);
    // Aliases of a long text pass the limits of the file, so only the reader's own limit stops them.
    await refused('takes more than', `services: {web: {image: box, command: [&a ${'a'.repeat(100_000)}, ${Array(5_000).fill('*a').join(', ')}]}}`);
    await plan(file);
    await ann.see('Service shop_db', 'dialog');
    await ann.check('team-plan');
    await ann.finish('Deploy');
    await deployEnds('shop.1', 'succeeded');
    assert.equal(await skein(`exec shop_web -- sh -c 'echo $GREETING; cat /run/secrets/key'`), `${markup}\nhunter2 ü`);
    await audited(/user ann@example.test +deploy stack +shop +ok/);
  },

  ...recentRequests({deployer: ann, reader: bob, node: nodes[2]}),

  async 'break it, and read the cause'() {
    await ann.follow('shop');
    await ann.press('Edit file');
    assert.equal(await ann.page.locator('[name=text]').inputValue(), file);
    assert.equal(await ann.page.locator('[name=variables]').inputValue(), 'COMPOSE_PROFILES=data');
    await refused('keep it with the variable COMPOSE_PROFILES=data', file, 'GREETING=hello');
    await ann.page.getByLabel('Roll back by itself').uncheck();
    await plan(file.replace(/command: \[sh.*/, () => `command: [sh, -c, 'echo "${loggedMarkup} $$GREETING"; exit 3']\n    healthcheck: {test: [CMD, "false"]}`));
    await ann.finish('Deploy');
    await deployEnds('shop.2', 'failed');
    await ann.see(`${loggedMarkup} (hidden)`, '.cause pre');
    await ann.check('team-cause');
  },

  async 'a reader sees it, and can do nothing'() {
    await bob.row('shop').waitFor();
    assert.doesNotMatch(await bob.page.locator('body').innerText(), /bank|Deploy a file|Sessions/);
    await bob.check('team-apps');
    await bob.go('deploys/shop.2');
    await bob.see(`${loggedMarkup} (hidden)`, '.cause pre');
    assert.deepEqual(await bob.page.locator('.heading button').allInnerTexts(), []);
    for (const request of [
      ['POST', '/compose', {Stack: 'shop', Files: []}], ['POST', '/api/skein/stacks/shop/apply', {}], ['POST', '/api/skein/stacks/shop/rollback', {}],
      ['GET', '/api/skein/stacks/shop/file'], ['DELETE', '/api/skein/stacks/shop'], ['GET', '/api/skein/tokens'], ['GET', '/api/skein/volumes/shop_data/backup'],
    ]) assert.equal((await bob.ask(...request)).status, 403, request[1]);
    await audited(/user bob +rollback stack +shop +forbidden/);
  },

  async 'read the health of the app, and silence its alert'() {
    await ann.follow('shop');
    await ann.page.locator('.condition', {hasText: 'shop.2'}).waitFor({state: 'attached'}); // folded under its cause
    await ann.press('Silence', ann.row('failed-deploy'));
    await ann.finish('Silence');
    await ann.row('failed-deploy', 'silenced').waitFor();
    const silences = async () => JSON.parse((await root.ask('GET', '/api/skein/silences')).text) ?? [];
    assert.deepEqual((await silences()).map(s => [s.Object, s.Kind]), [['shop', 'failed-deploy']]);
    await ann.check('app-health');
    await ann.press('End silence');
    await ann.row('failed-deploy', 'firing').waitFor();
    assert.deepEqual(await silences(), []);
  },

  async 'roll back, add a route, and open a terminal'() {
    await ann.go('deploys/shop.2');
    await ann.press('Roll back');
    await ann.finish('Roll back');
    await deployEnds('shop.3', 'succeeded');
    await ann.follow('shop_web');
    await ann.press('Add route');
    await ann.fill('address', 'closed.test');
    await ann.fill('port', '81');
    await ann.answer('Show plan');
    await ann.see('takes this back');
    await ann.finish('Add');
    await ann.go('services/shop_db/terminal');
    await ann.press('Connect');
    await ann.see('/ #');
  },

  async 'back up a volume, and restore it'() {
    await write('first');
    await root.go('volumes');
    await root.press('Back up', root.row('shop_db'));
    const [download] = await Promise.all([root.page.waitForEvent('download'), root.follow('Pause and download', root.page)]);
    const archive = await download.path();
    await root.check('team-backup');
    await write('second');
    await root.answer('Save to shelf');
    await root.see('shop_data', 'dialog .note.good');
    await root.finish('Close');
    for (const [text, choose] of Object.entries({
      first: () => root.page.locator('[name=file]').setInputFiles(archive).then(() => root.check('team-restore')),
      second: () => root.page.locator('[name=backup]').selectOption('0'),
    })) {
      await root.press('Restore', root.row('shop_db'));
      await choose();
      await root.answer('Restore');
      await root.see('shop_data.before-', 'dialog .note.good');
      await root.finish('Close');
      await holds(text);
    }
  },

  ...teamDay({admin: root, deployer: ann, reader: bob}),

  ...volumeKinds(root),

  ...dataSteps({deployer: ann, reader: bob}),

  async 'allow what the gate refuses'() {
    await root.go('apps');
    await root.press('Deploy a file');
    await root.fill('stack', 'risky');
    await root.fill('text', 'services: {db: {image: "box:1", deploy: {replicas: 0}}}\nx-skein: {backup: {to: nowhere}}');
    await root.answer('Show plan');
    await root.see('there is no backup target nowhere', 'dialog');
    await root.check('team-gate');
    assert.equal(await root.page.locator('dialog form:not([hidden])').evaluate(form => form.checkValidity()), false);
    await root.page.getByLabel('Accept the risk named above for nowhere').check();
    await root.finish('Deploy anyway');
    assert.match(await skein('deploy inspect risky.1'), /Allowed: nowhere/);
    await skein('stack rm risky');
  },

  ...truthSteps({admin: root, deployer: ann, reader: bob}),

  ...keptSteps({admin: root, deployer: ann, reader: bob}),

  async 'revoke a session, and log out'() {
    await root.follow('Cluster', root.page);
    await root.follow('Sessions', root.page);
    assert.equal(new URL(root.page.url()).hash, '#/sessions');
    await root.row('bob').waitFor();
    await root.check('team-sessions');
    await root.press('Revoke', root.row('bob'));
    await root.finish('Revoke');
    await bob.see('Your session has expired or was revoked');
    await root.press('Log out', root.page);
    await root.see('Log in', 'h1');
    assert.equal(await skein('token ls --format {{.User}}'), 'ann@example.test');
    await audited(/user bob +log in[^]*user root +remove token +session of bob[^]*user root +log out/);
  },

  async 'remove the stack'() {
    await ann.go('apps/shop');
    await ann.see('closed.test');
    await ann.press('Remove');
    await ann.fill('again', 'shop');
    await ann.check('team-remove');
    await ann.finish('Remove');
    await ann.see('No apps yet');
    assert.equal(await skein('secret ls --format {{.Name}}'), 'notes_salt'); // It was rotated, so it has outlasted its own stack.
    assert.equal(await skein('secret ls --quiet --filter label=io.skein.stack.file'), '');
    assert.match(await skein('volume ls --cluster'), /shop_data\s/);
  },

  // The second manager comes only now: on a busy machine two would lose their leader in the middle of other steps.
  async 'lose the quorum'() {
    await ann.page.goto('about:blank');
    await skein('service create -d --name shop_closed -l com.docker.stack.namespace=shop --replicas 0 --route closed.test:80 -l skein.routes.hold=1ms box:1');
    await skein(`service create -d --name shop_site -l com.docker.stack.namespace=shop --constraint node.labels.apps==here --route shop.test:80 \
      box:1 sh -c 'echo hello >/index.html; exec httpd -f'`);
    const askSite = () => promisify(execFile)('nsenter', [inside(nodes[1]), env.BUSYBOX, 'wget', '-qO-', '-Y', 'off', '--header', 'Host: shop.test', 'http://127.0.0.1']);
    await eventually(askSite);
    await skein('node promote $CLUSTER-n2');
    await eventually(async () => assert.match(await skein('node inspect -f {{.ManagerStatus.Reachability}} $CLUSTER-n2'), /^reachable/));
    await eventually(async () => assert.equal(JSON.parse(await skein('info -f json', {SKEIN_HOST: nodes[2].socket})).Swarm.RemoteManagers.length, 2));
    await eventually(askSite);
    await powerOff('n1');
    await ann.page.goto(site);
    await ann.row('n1', 'missing').waitFor();
    await ann.row('n2', 'answers').waitFor();
    await ann.row('shop.test', 'answers').waitFor();
    await ann.row('closed.test', 'fails').waitFor();
    assert.doesNotMatch(await ann.page.locator('body').innerText(), /bank/);
    await ann.check('team-quorum');
  },
});
