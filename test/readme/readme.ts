import { readFileSync } from 'node:fs';

const README = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');

/** The README's commands, in its order. The tests in this folder run them through a shell. */
export const COMMANDS = {
  start: 'npm install && npm start',
  // .ci/run calls this one.
  test: 'npm install && npm test',
  run: 'node dist/bin/murmur.js run mnist.ts',
  install: 'npm install --global --ignore-scripts .',
  launch: 'murmur launch mnist.ts --hosts hosts',
  pip: 'pip install ./python',
  exec: 'murmur exec --peers 4 -- python train.py',
  compare: 'murmur compare --target loss=2.1 --links 5mbit,50mbit --steps 300ms -- python train.py',
  key: 'murmur key swarm.key',
  lan: 'MURMUR_JOIN=lan MURMUR_PEERS=3 MURMUR_KEY="$(cat swarm.key)" python train.py',
  relay: 'murmur relay --listen 0.0.0.0:4001 --key swarm.key',
  invite: 'murmur invite --key swarm.key --relay HOST:4001 --peers 2 > invitation.txt',
  invited: 'MURMUR_INVITE=invitation.txt python train.py',
} as const;

/** Returns the README's code blocks in one language. */
export function blocksOf(language: string): string[] {
  return [...README.matchAll(/^```(\w*)\n(.*?)\n```/gms)]
    .filter(([, name]) => name === language)
    .map(([, , text]) => text!);
}
