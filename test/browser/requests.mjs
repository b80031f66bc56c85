// The Requests tab of the app shop. These steps are part of team.mjs.

import assert from 'node:assert/strict';
import {execFile} from 'node:child_process';
import {promisify} from 'node:util';
import {eventually, markup} from './walk.mjs';

/** @typedef {Awaited<ReturnType<typeof import('./walk.mjs').person>>} Person */

/** @param {{deployer: Person, reader: Person, node: {namespace: string}}} cast */
export function recentRequests({deployer, reader, node}) {
  /** @param {string} path */
  const visit = path => promisify(execFile)('nsenter', [
    `--net=/run/netns/${node.namespace}`, process.env.BUSYBOX, 'wget', '-Y', 'off', '-qO-', '--header', 'Host: shop.test', `http://127.0.0.1${path}`,
  ]);

  /** @param {string} title */
  const show = title => deployer.page.getByLabel('Show', {exact: true}).selectOption(title);

  return {
    async "list and sum up an app's requests"() {
      await eventually(() => visit('/index.html?key=hunter2'));
      await assert.rejects(visit('/reset/hunter2'), /404/);

      await deployer.go('apps/shop');
      await deployer.follow('Requests');
      await deployer.row('200', 'GET', 'shop.test/index.html', '127.0.0.0/24', 'web.1').waitFor();
      await deployer.see(/Covers the last .*-n3/);
      await deployer.check('app-requests'); // also finds hunter2

      await show('Client errors (4xx)');
      await deployer.row('index.html', '200').waitFor({state: 'detached'});
      await deployer.row('404', 'shop.test/reset/*').waitFor();

      await show('By client');
      await deployer.see('Total time');
      await deployer.see('Mean at task');
      await deployer.row('127.0.0.0/24').waitFor();
      await deployer.check('app-requests-by-client');
    },

    async "see a visitor's markup as text"() {
      const path = /skein\/requests/;
      const now = new Date();
      const long = markup + 'x'.repeat(100);
      const json = {
        Since: now, Until: now, Nodes: [markup], Problems: [`node ${markup}: it is down`],
        Requests: [{Time: now, Duration: 5e9, Status: 503, Shed: true, Method: markup, Host: markup, Path: long, Client: markup, Task: markup}],
        Sums: [long, ''].map(Key => ({Key, Requests: 1, Errors: 0, Shed: 1, Total: 5e9, Mean: 5e9, Longest: 5e9, TotalAtTask: 0, MeanAtTask: 0})),
      };
      await deployer.page.route(path, route => route.fulfill({json}));

      await show('Latest requests');
      await deployer.row('503 overload', long).waitFor();
      await deployer.see(`node ${markup}: it is down`);
      await deployer.check('app-requests-markup');

      await show('By path');
      await deployer.row('other').waitFor();
      await deployer.row(long).waitFor();
      await deployer.check('app-requests-by-path');

      await deployer.page.unroute(path);
      await deployer.go('deploys/shop.1');
    },

    async 'be refused the requests without the role deploy'() {
      assert.equal((await deployer.ask('GET', '/api/skein/requests?name=bank.test')).status, 404);
      assert.equal((await reader.ask('GET', '/api/skein/requests?stack=shop')).status, 403);

      await reader.go('apps/shop/requests');
      await reader.see('Overview', '.tabs [aria-current]');
      assert.doesNotMatch(await reader.page.locator('.tabs').innerText(), /Requests/);
      await reader.go('apps');
    },
  };
}
