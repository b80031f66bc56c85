// The paths are relative to the root of the repository, where .ci/javascript runs ESLint.

import js from '@eslint/js';
import globals from 'globals';

export default [
  {ignores: ['cmd/cli/ui/static/lib/']}, // These are the installed libraries.
  js.configs.recommended,
  {files: ['cmd/cli/ui/static/**'], languageOptions: {globals: globals.browser}},
  {files: ['.ci/js/*.js'], languageOptions: {globals: globals.node}},
];
