// What the walks of page.mjs and team.mjs are made of.
// With SHOTS=DIR they save each view at desk and phone size, light and dark, and have axe check all four.

import {execFile} from 'node:child_process';
import {setTimeout as sleep} from 'node:timers/promises';
import {promisify} from 'node:util';
import axe from 'axe-core';
import {browser, desk, newPage} from './driver.mjs';

const {env} = process;
export const markup = '<img src=x>';
const looks = ['desk-light', 'phone-dark', 'desk-dark', 'phone-light'];
const problems = [];
const pages = [];
let views = 0;

// The API wants the first repeated. The second is a node that took over 15 s for a new network, on a machine that others overload.
const passing = /update out of sequence|its network is not ready/;

export async function skein(line, more, tries = 4) {
  const run = () => promisify(execFile)('sh', ['-c', `"$SKEIN" ${line}`], {env: {...env, PASSWORD: 'hunter2', ...more}});
  return run().then(({stdout}) => stdout.trim(), error => {
    if (tries === 1 || !passing.test(error.stderr)) throw error;
    console.log(`again, after: ${error.stderr}`);
    return skein(line, more, tries - 1);
  });
}

export async function eventually(attempt) {
  for (const end = Date.now() + 120_000; Date.now() < end; await sleep(250)) if (await attempt().then(() => true, () => false)) return;
  await attempt();
}

// Somebody with a browser of their own, which may ask only these hosts.
export async function person(...hosts) {
  const page = await newPage();
  pages.push(page);
  page.on('pageerror', error => problems.push(error.stack));
  page.on('console', m => m.type() === 'error' && !/^Failed to load resource|^WebSocket connection/.test(m.text()) && problems.push(m.text()));
  page.on('request', r => hosts.includes(new URL(r.url()).hostname) || problems.push(`request to ${r.url()}`));

  const go = place => page.evaluate(hash => location.hash === hash || new Promise(done => ((onhashchange = () => done()), (location.hash = hash))), `#/${place}`);
  const see = (text, within = 'body') => page.locator(within).getByText(text).filter({visible: true}).first().waitFor();
  const row = (...texts) => texts.reduce((rows, hasText) => rows.filter({hasText}), page.locator('tbody tr')).first();
  const press = (name, within = page.locator('main')) => within.getByRole('button', {name, exact: true}).click();
  const follow = (name, within = page.locator('main')) => within.getByRole('link', {name, exact: true}).first().click();
  const answer = name => press(name, page.locator('dialog'));
  const finish = name => answer(name).then(() => page.locator('dialog').waitFor({state: 'detached'}));
  const fill = (name, text) => page.locator(`[name=${name}]`).fill(text);
  // Sends a request that the page offers no button for.
  const ask = (method, path, body) => page.evaluate(async ([address, options]) => {
    const response = await fetch(address, {...options, headers: {'Skein-Key': localStorage.getItem('Skein-Key')}});
    return {status: response.status, text: await response.text()};
  }, [path, {method, body: JSON.stringify(body)}]);
  return {page, go, see, row, press, follow, answer, finish, fill, ask, check: name => check(page, name)};
}

// Checks the present view. Without SHOTS, views take turns in the four looks.
async function check(page, name) {
  await page.locator('.loading').first().waitFor({state: 'detached'});
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source);
  for (const look of env.SHOTS ? looks : [looks[views++ % looks.length]]) {
    const [size, colorScheme] = look.split('-');
    await page.setViewportSize(size === 'desk' ? desk : {width: 390, height: 844});
    await page.emulateMedia({colorScheme});
    let found;
    for (let tries = 0; tries < 3 && found?.length !== 0; tries++) found = await page.evaluate(faults); // a live view may change under axe
    problems.push(...found.map(fault => `${name}, ${look}: ${fault}`));
    if (env.SHOTS) await page.screenshot({path: `${env.SHOTS}/${name}-${look}.png`});
  }
  await page.setViewportSize(desk);
}

// Runs in the page.
async function faults() {
  const {violations} = await window.axe.run({preload: false, resultTypes: ['violations']}).catch(error => ({violations: [{id: error.message, nodes: [{}]}]}));
  return [
    ...violations.map(({id, nodes: [node]}) => `${id}: ${node.html} ${node.failureSummary}`),
    document.documentElement.scrollWidth > innerWidth && 'the page is wider than the screen',
    [...document.querySelectorAll('.table')].some(table => table.scrollWidth > table.clientWidth) && 'a table is cut off',
    document.querySelector('img[src=x]') && 'text has become markup',
    document.body.innerText.match(/.*(\bundefined\b|\bNaN\b|\[object |hunter2).*/)?.[0],
  ].filter(Boolean);
}

// Takes the steps in turn, and ends the process.
export async function walk(steps) {
  for (const [name, step] of Object.entries(steps)) {
    const begun = Date.now();
    try {
      await step();
    } catch (error) {
      problems.push(`${name}: ${error.stack}`);
      for (const page of pages) problems.push(`${page.url()} says:\n${await page.locator('body').innerText()}`);
      break;
    }
    console.log(`ok ${name} (${((Date.now() - begun) / 1000).toFixed(1)} s)`);
  }
  console.log(problems.join('\n\n'));
  await browser.close();
  process.exit(problems.length ? 1 : 0);
}
