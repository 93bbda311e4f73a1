import { gzipSync } from 'node:zlib';

const lines = (count: number, line: (at: number) => string) =>
  Array.from({ length: count }, (_, at) => line(at)).join('');
const record = (text: string | null) => `${JSON.stringify({ text })}\n`;

/** The texts on which the models in test/released/mur-text-holdout were trained. They must never change. */
export const storedTexts = {
  folder: () => ({
    'a.txt': lines(400, (at) => `${at} times ${at} are ${at * at}.\n`),
    'b.md': lines(300, (at) => `${at * at} are ${at} times ${at}.\n`),
  }),
  gaps: () => ({
    'corpus.jsonl': lines(400, (at) => record(at % 10 === 5 ? null : `${at} times ${at} are ${at * at}.`)),
  }),
  /** 257 MiB of text, and then 1 MiB with other characters. */
  records() {
    const mebibyte = (words: string) =>
      gzipSync(lines(16, (at) => record(lines(4000, (word) => `${words} ${at * word} `).slice(0, 2 ** 16 - 1))));
    const parts = [...Array(257).fill(mebibyte('the cat sat on a mat')), mebibyte('ZWEI HUNDE BELLEN')];
    return { 'corpus.jsonl.gz': Buffer.concat(parts) };
  },
};
