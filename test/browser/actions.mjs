// Steps on which actions the web UI offers, and when it takes a click. page.mjs runs them as an admin, and has built box:1.

import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import {desk, serve} from './driver.mjs';
import {eventually, person, skein} from './walk.mjs';

const {env} = process;

const file = replicas => `services:
  db:
    image: till:1
    command: [sleep, 1h]
    stop_signal: SIGKILL
    volumes: [cash:/cash]
    deploy:
      replicas: ${replicas}
      placement: {constraints: [node.role == manager]}
      update_config: {monitor: 1s}
  count:
    image: box:1
    command: [echo]
    deploy: {mode: replicated-job, placement: {constraints: [node.role == manager]}}
    x-skein: {cron: {schedule: "30 2 29 2 *"}}
volumes:
  cash:
`;

async function deploy(replicas) {
  await fs.writeFile(`${env.SCRATCH}/till.yaml`, file(replicas));
  await skein('deploy -q -f "$SCRATCH/till.yaml" till');
}

const buttonsIn = place => place.getByRole('button').allInnerTexts();
const assertButtons = (place, want) => eventually(async () => assert.deepEqual(await buttonsIn(place), want));

// The page makes the second click itself, as soon as it shows the first one's outcome. So a slow machine cannot miss that moment.
async function doubleClick(first, second, outcome) {
  await first.click({trial: true});
  await first.evaluate((button, [next, shown]) => new Promise(resolve => {
    new MutationObserver((_, observer) => {
      if (!new RegExp(shown).test(document.body.textContent)) return;
      observer.disconnect();
      resolve(next.click());
    }).observe(document.body, {childList: true, characterData: true, subtree: true});
    button.click();
  }), [await second.elementHandle(), outcome.source]);
}

export function actionSteps({page, go, see, row, press, answer, finish, fill}) {
  const buttonIn = (name, ...texts) => row(...texts).getByRole('button', {name, exact: true});
  const heading = page.locator('.heading').first();
  const posts = [];
  page.on('request', request => request.method() === 'POST' && posts.push(new URL(request.url()).pathname));

  return {
    async 'a double click stops one container, and runs a job once'() {
      for (const name of ['aa', 'ab']) await skein(`run -d --name ${name}-twin --network none --stop-signal SIGKILL box:1 sleep 1h`);
      await go('containers');
      await doubleClick(buttonIn('Stop', 'aa-twin'), buttonIn('Stop', 'ab-twin'), /aa-twinexited/);
      await buttonIn('Stop', 'ab-twin', 'running').click({trial: true});
      assert.equal(posts.filter(path => /containers\/\w+\/stop$/.test(path)).length, 1);
      await skein('rm -f aa-twin ab-twin');

      await skein('build -q -t till:1 - <<END\nFROM box:1\nLABEL app=till\nEND');
      await deploy(1);
      await go('jobs');
      const runNow = buttonIn('Run now', 'till_count');
      posts.length = 0;
      await doubleClick(runNow, runNow, /A run of till_count is due/);
      await runNow.click({trial: true});
      assert.equal(posts.length, 1);
    },

    async 'a stopped app offers only what works'() {
      await skein('stack stop till');
      await assertButtons(row('till_count'), []);
      await go('services/till_db');
      await assertButtons(heading, ['Why?']);
      await go('apps/till/variables');
      await assertButtons(heading, ['Why?', 'Start', 'Remove']);
      await see('Production', 'main');
      assert.doesNotMatch(await page.locator('main').innerText(), /Add variables|Terminal|grant/);

      await press('Start');
      await assertButtons(heading, ['Why?', 'Stop', 'Remove', 'Edit file']);
      await see('Add variables');
      await see('healthy', '.heading .badge');
    },

    async 'an open dialog does not remove a volume that a service has again'() {
      await skein('stack rm till');
      await go('images');
      await row('till:1', 'kept for a rollback to till.1').waitFor();

      await go('volumes');
      await press('Remove', row('till_cash', 'kept for app till'));
      await fill('again', 'till_cash');
      await deploy(0);
      await answer('Remove');
      await see('in use by a service', 'dialog [role=alert]');
      assert.match(await skein('volume ls -q'), /till_cash/);

      await skein('stack rm till');
      await finish('Remove');
      assert.doesNotMatch(await skein('volume ls -q'), /till_cash/);
    },

    async 'data that is out of reach can be restored, and not backed up'() {
      const path = /clustervolumes$/;
      const copy = {Node: 'n9', NodeID: 'n9', State: 'away', Size: -1};
      await page.route(path, route => route.fulfill({json: [{Name: 'far', Kind: 'volume', Copies: [copy], OutOfReach: true}]}));
      await page.reload();
      await assertButtons(row('far', 'away'), ['Restore']);
      await page.unroute(path);
    },

    async 'sort nodes on a phone, and read names as they are'() {
      await go('nodes');
      await page.setViewportSize({width: 390, height: 844});
      await page.getByLabel('Order').selectOption('Role');
      await page.locator('th[aria-sort]', {hasText: 'Role'}).waitFor({state: 'attached'});
      await page.setViewportSize(desk);

      const id = await skein('node inspect -f {{.ID}} "$CLUSTER-n2"');
      const named = await page.evaluate(async text => (await import('/static/parts.js')).withNodeNames(text), `node ${id} does not respond`);
      assert.equal(named, `node ${env.CLUSTER}-n2 does not respond`);

      const kept = ['shop_web is down', 'n2 is down', 'my-app is down', 'web: no task', 'compose.yaml is empty', 'skein ui does not answer'];
      const texts = [...kept, 'the app is down', 'deploy', "can't start"];
      const shown = await page.evaluate(async all => all.map((await import('/static/format.js')).sentence), texts);
      assert.deepEqual(shown, [...kept, 'The app is down', 'Deploy', "Can't start"]);
    },

    async 'a worker without a token shows its machine, and a limited role nothing that it cannot open'() {
      const other = await person('127.0.0.1');
      await other.page.goto(await serve({SKEIN_HOST: env.WORKER_HOST}));
      await other.see('A worker. Ask a manager');
      await other.see(`On ${env.CLUSTER}-n3`, '.heading');

      await other.page.goto(await serve({SKEIN_HOST: env.WORKER_HOST, SKEIN_TOKEN: 'skein_wrong'}));
      await other.see(/token/, '[role=alert]');

      await skein('user create cashier --role deploy:till');
      await other.page.goto(await serve({SKEIN_TOKEN: await skein('token create cashier')}));
      await other.see('cashier', '.account');
      await other.go('networks');
      await other.see('No networks.');
      await other.go(`nodes/${env.CLUSTER}-n1`);
      await other.see('Details', '.tabs');
      assert.deepEqual(await other.page.locator('.tabs a').allInnerTexts(), ['Tasks', 'Details', 'JSON']);
      await other.page.goto('about:blank');
    },
  };
}
