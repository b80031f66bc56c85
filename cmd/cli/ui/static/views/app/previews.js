// The previews of an app. They are made from a checkout, so here they are only opened and removed.

import {request, url} from '../../api.js';
import {dialog, removalStep} from '../../dialog.js';
import {h} from '../../dom.js';
import {plain} from '../../format.js';
import {badge, button, code, lines, link, load, optional, time} from '../../parts.js';
import {go} from '../../route.js';
import {me} from '../../store.js';
import {table} from '../../table.js';
import {siteLink} from '../routes.js';
import {withHostnames} from '../tasks.js';
import {appsPath} from './model.js';

export const previewsPath = '/api/skein/previews';

/** @param {string} stack */
export function previewsTab(stack) {
  /**
   * The user may see that a preview exists without the right to look into it.
   * @param {preview.Preview} preview
   */
  const appOf = preview => optional(appsPath).find(app => app.Stack === preview.Stack);
  return load(previewsPath, all => {
    const previews = all.filter(preview => preview.Of === stack);
    return table('previews', previews, {
      Preview: p => (appOf(p) ? link(p.Name, 'apps', p.Stack) : p.Name),
      State: p => badge(p.State === 'awake' && appOf(p) ? appOf(p).State : p.State),
      Address: p => lines(p.Hosts?.map(siteLink)),
      Author: p => withHostnames(p.Author),
      Ends: p => time(p.Ends),
      Problem: previews.some(p => p.Problem) && (p => plain(p.Problem ?? '')),
      Actions: me().mayPreview(stack) && removePreviewButton,
    }, {none: ['No previews. ', code('skein deploy --preview NAME'), ' makes one from a checkout.']});
  });
}

/** @param {preview.Preview} preview */
export function removePreviewButton(preview) {
  if (!me().mayPreview(preview.Of)) return null;

  async function remove() {
    await request('DELETE', url`/api/skein/previews/${preview.Stack}`);
    go('apps', preview.Of, 'previews');
  }

  const consequence = h('p', 'Its services, volumes and images are deleted.');
  return button('Remove', () => dialog(`Remove preview ${preview.Name}?`, () => removalStep(preview.Name, consequence, remove)));
}
