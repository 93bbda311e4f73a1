import type { PublishedFile } from '../../support/download.ts';

/** Where Tiny Shakespeare is kept by who put it together: the repository of char-rnn. */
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
