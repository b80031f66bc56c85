// Starts skein ui and Chromium, for the walks and speed.mjs.

import {spawn} from 'node:child_process';
import {createInterface} from 'node:readline';
import {chromium} from 'playwright-core';

const patience = Number(process.env.PATIENCE ?? 180_000); // ms
export const desk = {width: 1440, height: 900};

const args = ['--disable-gpu', '--disable-quic', '--no-proxy-server', '--host-resolver-rules=MAP *.test 127.0.0.1', '--ignore-certificate-errors'];
export const browser = await chromium.launch({executablePath: process.env.CHROMIUM, timeout: 2 * patience, args});

// Runs skein ui until this process ends, and returns the address that it prints.
export async function serve(env = {}) {
  const ui = spawn(process.env.SKEIN, ['ui'], {env: {...process.env, ...env}, stdio: ['ignore', 'pipe', 'inherit']});
  process.on('exit', () => ui.kill());
  for await (const line of createInterface(ui.stdout)) return line;
  throw new Error('skein ui has printed no address');
}

// A page in a browser profile of its own. With PAGE_FILES=cmd/cli/ui it loads the files of a checkout in place of the embedded ones.
export async function newPage() {
  const page = await browser.newPage({viewport: desk, locale: 'en-GB', reducedMotion: 'reduce'});
  page.setDefaultTimeout(patience);
  const files = process.env.PAGE_FILES;
  if (files) await page.route('**/static/**', route => route.fulfill({path: files + new URL(route.request().url()).pathname}));
  return page;
}
