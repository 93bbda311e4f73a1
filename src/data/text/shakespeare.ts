import type { PublishedFile } from '../../support/download.ts';

/** The official location of Tiny Shakespeare, in the char-rnn repository. */
export const shakespeareMirrors: readonly string[] = [
  'https://raw.githubusercontent.com/karpathy/char-rnn/master/data/tinyshakespeare/',
];

export const shakespeareFiles: readonly PublishedFile[] = [
  {
    name: 'input.txt',
    bytes: 1_115_394,
    sha256: '86c4e6aa9db7c042ec79f339dcb96d42b0075e16b8fc2e86bf0ca57e2dc565ed',
  },
];
