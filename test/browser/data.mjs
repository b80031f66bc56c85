// What could lose data or typed text, and buttons that a role must not get. team.mjs runs these steps, and has made the image and the target.

import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import {serve} from './driver.mjs';
import {eventually, person, skein} from './walk.mjs';

const {env} = process;
const file = `name: ledger
services:
  db:
    image: box:1
    command: [sleep, 1h]
    stop_signal: SIGKILL
    volumes: [book:/book]
    deploy:
      placement: {constraints: [node.role == manager]}
      update_config: {monitor: 1s}
volumes:
  book:
    x-skein: {backup: {to: shelf, schedule: "off"}}
`;

async function deployByCommand(text) {
  await fs.mkdir(`${env.SCRATCH}/ledger`, {recursive: true});
  await fs.writeFile(`${env.SCRATCH}/ledger/compose.yaml`, text);
  await skein('deploy -q -f "$SCRATCH/ledger/compose.yaml"');
}

const buttonsIn = place => place.getByRole('button').allInnerTexts();
const editedText = ({page}) => page.locator('[name=text]').inputValue();
const drafts = ({page}) => page.evaluate(() => Object.keys(sessionStorage).filter(key => key.startsWith('draft')));

export function dataSteps({deployer, reader}) {
  let owner; // an admin with skein ui, which alone shows a node's volumes and images

  async function openEditor() {
    await deployer.go('apps/ledger');
    await deployer.press('Edit file');
    await deployer.page.locator('[name=text]').waitFor();
  }

  return {
    async 'a draft survives Escape, Back, a reload and a failed deploy'() {
      await skein('user update ann@example.test --role-add deploy:ledger');
      await skein('user update bob --role-add read:ledger');
      await deployByCommand(file);

      const broken = file.replace('[sleep, 1h]', '["false"]\n    healthcheck: {test: [CMD, "false"]}');
      await openEditor();
      await deployer.fill('text', broken);
      await deployer.page.keyboard.press('Escape');
      await deployer.press('Edit file');
      assert.equal(await editedText(deployer), broken);

      await deployer.page.goBack();
      await deployer.page.reload();
      await openEditor();
      await deployer.see('This is your draft', 'dialog');
      await deployer.answer('Show plan');
      await deployer.finish('Deploy');
      await deployer.see('rolled back', '.heading .badge');

      await openEditor();
      assert.equal(await editedText(deployer), broken);
      await deployer.see('It was sent as deploy ledger.2', 'dialog');
      assert.doesNotMatch(await deployer.page.locator('dialog').innerText(), /not based on/);
      await deployer.check('draft');
    },

    async "a draft replaces somebody else's deploy only on request, and goes when it is deployed"() {
      await deployer.fill('text', `${file}# mine\n`);
      await deployer.finish('Cancel');
      await deployByCommand(`${file}# theirs\n`);

      await openEditor();
      await deployer.see('not based on the files of ledger.', 'dialog');
      await deployer.check('draft-overtaken');
      await deployer.answer('Show plan');
      await deployer.see('The plan of the managers', 'dialog');
      assert.equal(await deployer.page.locator('dialog form:not([hidden])').evaluate(form => form.checkValidity()), false);
      await deployer.page.getByLabel('Replace the files of').check();
      await deployer.finish('Deploy');
      await deployer.see('succeeded', '.heading .badge');
      // The draft of shop is from its failed deploy in team.mjs. Another app's success must leave it alone.
      await eventually(async () => assert.deepEqual(await drafts(deployer), ['draft "ann@example.test" shop']));

      await openEditor();
      await deployer.fill('text', 'slip');
      await deployer.finish('Cancel');
      await openEditor();
      await deployer.answer('Discard draft');
      await deployer.see(/^Deployed .* as ledger/, 'dialog');
      assert.equal(await editedText(deployer), `${file}# mine\n`);
      await deployer.finish('Cancel');
    },

    async 'variables are read as by env import'() {
      const text = 'HOST=db\nKEY="a\\nb"\nJ="{\\"a\\": 1}"\nURL=x://${HOST}\nPEM="one\ntwo"';
      const stored = async flag => (await skein(`env ls --stack ledger ${flag} --show-credentials --format '{{.Name}} {{json .Value}}'`)).split('\n');
      await skein(`env import --stack ledger --previews <<'END'\n${text}\nEND`);

      await deployer.go('apps/ledger/variables');
      await deployer.press('Add variables', deployer.page.getByRole('region', {name: 'Production'}));
      await deployer.fill('variables', text);
      await deployer.finish('Save');
      await deployer.see('succeeded', '.heading .badge');
      assert.deepEqual(await stored(''), await stored('--previews'));

      await deployer.go('apps/ledger/variables');
      await deployer.press('Change', deployer.row('URL', 'ann@'));
      await deployer.finish('Save');
      await deployer.see('succeeded', '.heading .badge');
      assert.ok((await stored('')).includes('URL ""'));
    },

    async 'a role gets only the buttons that work'() {
      await skein(`service create -d --name ledger_agent -l com.docker.stack.namespace=ledger --replicas 0 --cap-add SYS_TIME box:1 sleep 1h`);
      await deployer.go('apps/ledger');
      const service = hasText => deployer.page.getByRole('table', {name: 'services of the app'}).locator('tr', {hasText});
      await service('agent').waitFor();
      await eventually(async () => assert.deepEqual(await buttonsIn(deployer.page.locator('.heading')), ['Why?', 'Back up now', 'Remove']));
      assert.deepEqual(await buttonsIn(service('agent')), []);
      assert.deepEqual(await buttonsIn(service('db')), ['Restart', 'Scale', 'Terminal']);
      await deployer.check('app-without-grant');
      await skein('service rm ledger_agent');

      await deployer.go('volumes');
      await deployer.press('Back up', deployer.row('ledger_book'));
      await deployer.see('ledger_book', '#notice .good');
      await reader.go('volumes');
      await reader.row('ledger_book', 'ago').waitFor();
      assert.deepEqual(await buttonsIn(reader.row('ledger_book')), []);

      const container = await skein('ps -q --no-trunc --filter label=com.docker.swarm.service.name=ledger_db');
      for (const [{page, go, see}, terminals] of [[deployer, 1], [reader, 0]]) {
        await go(`containers/${container}`);
        await see('Details', '.tabs');
        assert.equal(await page.locator('.tabs').getByText('Terminal').count(), terminals);
      }
    },

    async 'without an answer on who the user is, nothing is offered'() {
      owner = await person('127.0.0.1');
      await owner.page.route(/whoami/, route => route.fulfill({status: 503, json: {message: 'no answer on the user'}}));
      await owner.page.goto(await serve());
      await owner.see('No answer on the user');
      assert.deepEqual(await buttonsIn(owner.page), ['Log out']);

      await owner.page.unroute(/whoami/);
      await owner.page.reload();
      await owner.see('Deploy a file');
    },

    async 'a paused container is unpaused, and its image stays'() {
      await skein('run -d --name napper --network none box:1 sleep 1h');
      await skein('pause napper');
      await owner.go('containers');
      await owner.press('Unpause', owner.row('napper'));
      await owner.row('napper', 'running').waitFor();

      await owner.go('images');
      await owner.row('box:1', 'ledger_db', 'napper').waitFor();
      assert.deepEqual(await buttonsIn(owner.row('box:1')), []);
      await owner.check('images-in-use');
      await skein('rm -f napper');
    },

    async 'a volume is removed only when no service has it, and by its name'() {
      const row = owner.page.getByRole('table', {name: 'volumes', exact: true}).locator('tr', {hasText: 'ledger_book'});
      await assert.rejects(skein('volume rm ledger_book'), /in use - \[service ledger_db\]/);
      await skein('service scale ledger_db=0');
      await eventually(async () => assert.doesNotMatch(await skein('ps -a'), /ledger_db/));
      await owner.go('volumes');
      await row.getByText('ledger_db').waitFor();
      assert.deepEqual(await buttonsIn(row), []);
      await owner.check('volumes-in-use');

      await skein('stack rm ledger');
      await row.getByText('kept for app ledger').waitFor();

      // The page itself looks at each change of the dialog, so a slow machine cannot miss the first moment.
      const firstMoment = await row.getByRole('button', {name: 'Remove'}).evaluate(opener => new Promise(resolve => {
        new MutationObserver(() => {
          const verb = document.querySelector('dialog .danger');
          if (verb) resolve({disabled: verb.disabled, pointer: getComputedStyle(verb.form).pointerEvents});
        }).observe(document.body, {childList: true, subtree: true});
        opener.click();
      }));
      assert.deepEqual(firstMoment, {disabled: true, pointer: 'none'});

      await owner.see('This is data of app ledger', 'dialog');
      await owner.fill('again', 'ledger');
      await owner.check('volume-remove');
      await owner.answer('Remove');
      await owner.see('type ledger_book to remove it', 'dialog [role=alert]');

      // Enter goes down outside the form, and repeats in it.
      await owner.fill('again', 'ledger_book');
      await owner.page.locator('#dialog-title').focus();
      await owner.page.keyboard.down('Enter');
      await owner.page.locator('[name=again]').focus();
      await owner.page.keyboard.down('Enter');
      await owner.page.keyboard.up('Enter');
      assert.match(await skein('volume ls -q'), /ledger_book/);

      await owner.finish('Remove');
      assert.doesNotMatch(await skein('volume ls -q'), /ledger_book/);
    },

    async 'a logout takes the drafts along'() {
      await owner.go('apps');
      await owner.press('Deploy a file');
      await owner.fill('text', file);
      await owner.answer('Show plan');
      await owner.see('Service ledger_db', 'dialog'); // The file has named the stack.
      await owner.finish('Cancel');
      assert.equal((await drafts(owner)).length, 1);

      await owner.press('Log out', owner.page);
      await owner.see('Log in', 'h1');
      assert.deepEqual(await drafts(owner), []);
      await Promise.all([deployer, reader].map(({go}) => go('apps')));
    },
  };
}
