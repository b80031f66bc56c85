// Loads a Vite app again and again while its next release is deployed. Its nginx responds to a missing file with index.html.

import assert from 'node:assert/strict';
import {execFile, spawn} from 'node:child_process';
import {once} from 'node:events';
import fs from 'node:fs/promises';
import {promisify} from 'node:util';
import {browser, newPage} from './driver.mjs';

const {env} = process;
const run = promisify(execFile);
const project = `${env.SCRATCH}/spa`;

/**
 * Builds the app with the release's name in each file, so that two releases share no asset.
 * @param {string} release
 */
async function build(release) {
  await fs.mkdir(project, {recursive: true});
  for (const name of await fs.readdir('testdata/spa')) {
    const source = await fs.readFile(`testdata/spa/${name}`, 'utf8');
    await fs.writeFile(`${project}/${name}`, source.replaceAll('RELEASE', release));
  }

  await run(`${env.SKEIN_VITE}/node_modules/.bin/vite`, ['build'], {cwd: project});
  assert.equal((await fs.readdir(`${project}/dist/assets`)).length, 3, 'want a script, a style and a lazy chunk');
}

/** @returns {Promise<unknown>} */
const deploy = () => run(env.SKEIN, ['deploy'], {cwd: project});

/** Leads the browser's port 80 to that of the first node. */
async function connectToNode() {
  const [node] = JSON.parse(env.NODES);
  const socket = `${env.SCRATCH}/web`;
  const options = {stdio: ['pipe', 'pipe', 'inherit']};

  const near = spawn(process.execPath, ['relay.mjs', '80', socket], options);
  const far = spawn('nsenter', [`--net=/run/netns/${node.namespace}`, process.execPath, 'relay.mjs', socket, '80'], options);
  await Promise.all([once(near.stdout, 'data'), once(far.stdout, 'data')]);
}

/**
 * @param {import('playwright-core').Page} page
 * @returns {Promise<string>} the release, if the page got all of its parts; else what it got
 */
async function load(page) {
  await page.goto('http://spa.test/orders/7');
  const parts = await page.evaluate(async () => ({
    page: document.title,
    script: document.body.dataset.script,
    style: getComputedStyle(document.body).getPropertyValue('--release').trim(),
    lazy: await window.lazyRelease?.catch(() => 'failed'),
  }));

  const isWhole = Object.values(parts).every(release => release === parts.page);
  return isWhole ? parts.page : JSON.stringify(parts);
}

/**
 * Deploys a release, and checks that every page load meanwhile is whole.
 * @param {import('playwright-core').Page} page
 * @param {string} previous
 * @param {string} next
 * @returns {Promise<boolean>} whether pages were loaded while both releases ran
 */
async function loadDuringDeploy(page, previous, next) {
  await build(next);
  let isDeploying = true;
  const deployed = deploy().finally(() => {
    isDeploying = false;
  });

  /** @type {string[]} */
  const loads = [];
  while (isDeploying) loads.push(await load(page));
  await deployed;

  const failed = loads.filter(result => result !== previous && result !== next);
  console.log(`${failed.length} of ${loads.length} page loads failed during the deploy`);
  assert.deepEqual([...new Set(failed)], []);
  assert.equal(await load(page), next);

  return loads.includes(next) && loads.indexOf(next) < loads.lastIndexOf(previous);
}

await run(env.SKEIN, ['import', `${env.SKEIN_APPS_PACKAGES}/nginx.tar`, 'debian-nginx']);
await build('v0');
await deploy();
await connectToNode();

// Each load is that of a new visitor.
const page = await newPage();
const devtools = await page.context().newCDPSession(page);
await devtools.send('Network.enable');
await devtools.send('Network.setCacheDisabled', {cacheDisabled: true});
assert.equal(await load(page), 'v0');

// On a busy machine, few loads fit into one deploy, and they may all miss the time when both releases run.
const maxDeploys = 10;
let sawBoth = false;
for (let number = 1; number <= maxDeploys && !sawBoth; number++) {
  sawBoth = await loadDuringDeploy(page, `v${number - 1}`, `v${number}`);
}
assert.ok(sawBoth, 'no page was loaded while both releases ran');

await browser.close();
process.exit(); // The relays end with this process.
