document.body.dataset.script = 'RELEASE';

/** @type {Promise<string>} */
window.lazyRelease = import('./lazy.js').then(chunk => chunk.release);
