import { readFileSync } from 'node:fs';

export const README = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');

/** The README's commands, in its order. The tests in this folder run them through a shell. */
export const COMMANDS = {
  start: 'npm install && npm start',
  // .ci/run calls this one.
  test: 'npm install && npm test',
  install: 'npm install --global --ignore-scripts .',
  run: 'murmur run mixed.ts --mode simulated --out first',
  repeat: 'murmur run mixed.ts --mode simulated --out second',
  cmp: 'cmp first/*/replicas/2.mur second/*/replicas/2.mur',
  compare: 'murmur compare mixed.ts --strategies adaptive,one-machine --links 20mbit --steps 50ms --seeds 1',
  launch: 'murmur launch mixed.ts --hosts hosts',
  pip: 'pip install ./python',
  exec: 'murmur exec --peers 4 -- python train.py',
} as const;

/** The commands with which the PyTorch tutorial takes a script to other machines. */
export const TUTORIAL_COMMANDS = {
  key: 'murmur key swarm.key',
  lan: 'MURMUR_JOIN=lan MURMUR_PEERS=2 MURMUR_KEY="$(cat swarm.key)" python train.py',
  invite: 'murmur invite --key swarm.key --relay relay.example.org:4001 --peers 2 > invitation.txt',
  relay: 'murmur relay --listen 0.0.0.0:4001 --key swarm.key',
  invited: 'MURMUR_INVITE=invitation.txt python train.py',
} as const;

/** Returns the README's code blocks in one language. */
export function blocksOf(language: string): string[] {
  return [...README.matchAll(/^```(\w*)\n(.*?)\n```/gms)]
    .filter(([, name]) => name === language)
    .map(([, , text]) => text!);
}
