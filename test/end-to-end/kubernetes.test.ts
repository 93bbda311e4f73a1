/** @module-tag root */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { copyFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, beforeEach, expect, onTestFailed, onTestFinished, test } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import { testManifest } from '../support/manifest.ts';
import { builtModule, until, wholeLines } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const yaml = readFileSync(new URL('../../deploy/kubernetes.yaml', import.meta.url), 'utf8');
/** The block scalar that the container's shell gets. */
const [, indented] = /- sh\n +- -c\n +- \|\n((?: {14}.*\n)+)/.exec(yaml)!;
const command = indented!.replaceAll(/^ {14}/gm, '');

/** As in a container, process 1 receives only the signals that it handles. It is killed together with `unshare`. */
const container = ['--pid', '--fork', '--kill-child', '--mount-proc'];
if (process.getuid?.() !== 0) container.unshift('--user', '--map-root-user');
const hasContainers = spawnSync('unshare', [...container, 'true']).status === 0;

beforeAll(async () => {
  await mkdir(workplace.path('bin'));
  await workplace.write('murmur', `#!/bin/sh\nexec "${process.execPath}" "${builtModule}" "$@"\n`);
  spawnSync('install', ['-m', '755', workplace.path('murmur'), workplace.path('bin/murmur')]);
  const hosts = [0, 1].map((index) => `${addressOf(index)} murmuration-${index}.murmuration\n`);
  await workplace.write('hosts', `127.0.0.1 localhost\n${hosts.join('')}`);
});
beforeEach(({ skip }) => skip(!hasContainers, 'unshare(1) gives no process namespaces here'));

/** Each pod has its own address, and all use the same port. */
function addressOf(index: number): string {
  return `127.0.0.${2 + index}`;
}

/** Number of a pod's events to print if a test fails, to show what the pod was waiting for. */
const LAST_EVENTS = 8;
const SUMMARY_LENGTH = 300;

function summaryOf(event: PeerEvent): string {
  return JSON.stringify(event).slice(0, SUMMARY_LENGTH);
}

class Pod {
  readonly #shell: ChildProcess;
  readonly ended: Promise<number | null>;
  readonly #log: string;

  constructor(results: string, index: number) {
    const folder = workplace.path(results);
    this.#log = join(folder, `${index}.jsonl`);
    const mapped = command
      .replaceAll('/run/murmuration', folder)
      .replaceAll('/results', folder)
      .replaceAll('0.0.0.0', addressOf(index));
    const start = 'mount --bind "$1" /etc/hosts && exec sh -c "$2"';
    this.#shell = spawn('unshare', [...container, 'sh', '-c', start, 'sh', workplace.path('hosts'), mapped], {
      env: {
        ...process.env,
        PATH: `${workplace.path('bin')}:${process.env['PATH']}`,
        JOB_COMPLETION_INDEX: `${index}`,
      },
      stdio: ['ignore', 'inherit', 'inherit'],
    });
    onTestFinished(() => void this.#shell.kill('SIGKILL'));
    onTestFailed(() => console.error(`pod ${index}: ${this.events().slice(-LAST_EVENTS).map(summaryOf).join('\n')}`));
    this.ended = once(this.#shell, 'exit').then(([status]) => status);
  }

  events(): PeerEvent[] {
    return existsSync(this.#log) ? wholeLines(readFileSync(this.#log, 'utf8')).map((line) => JSON.parse(line)) : [];
  }

  count(type: PeerEvent['type']): number {
    return this.events().filter((event) => event.type === type).length;
  }

  /** Waits until the pod has logged `times` events of this type. Fails if the pod exits first. */
  async told(type: PeerEvent['type'], times = 1): Promise<void> {
    await until(() => this.count(type) >= times || this.#shell.exitCode !== null);
    expect(this.count(type), `${type} in ${this.#log}`).toBe(times);
  }

  /** Sends SIGTERM to process 1 only, as Kubernetes does. */
  stop(): void {
    const first = readdirSync('/proc').filter((pid) => /^\d+$/.test(pid) && parentOf(pid) === this.#shell.pid);
    expect(first).toHaveLength(1);
    process.kill(Number(first[0]), 'SIGTERM');
  }
}

/** proc(5): `pid (name) state parent ...`, where the name may hold anything. */
function parentOf(pid: string): number | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1]);
  } catch {
    return null;
  }
}

let volumes = 0;

/** Creates a volume that contains the manifest, and returns its name. */
async function volume(manifest: object): Promise<string> {
  const name = `volume-${volumes++}`;
  await mkdir(workplace.path(name));
  await workplace.write(`${name}/manifest.json`, JSON.stringify(manifest));
  return name;
}

/** Long enough for two peers to connect twice, even on a busy machine. */
const TIMEOUT_MS = 150_000;

test('a stopped pod saves its model, exits as incomplete, and resumes when restarted', {
  timeout: TIMEOUT_MS,
}, async () => {
  const drained = await volume(
    testManifest({ peers: 2, target: { value: 1 }, limits: { samples: 1e9, seconds: 300 } }),
  );
  const first = new Pod(drained, 0);
  const second = new Pod(drained, 1);
  for (const pod of [first, second]) await pod.told('started');
  second.stop();
  expect(await second.ended).toBe(3);
  expect(second.count('finished')).toBe(1);
  expect(existsSync(workplace.path(`${drained}/1.mur`))).toBe(true);

  const back = new Pod(drained, 1);
  await back.told('restored');
  await back.told('started', 2);
  for (const pod of [first, back]) pod.stop();
  expect(await Promise.all([first.ended, back.ended])).toEqual([3, 3]);
  expect(existsSync(workplace.path(`${drained}/0.mur`))).toBe(true);
});

test('a pod completes when the run reaches a limit, and fails on bad input', { timeout: TIMEOUT_MS }, async () => {
  const limited = await volume(testManifest({ peers: 2, target: { value: 1 }, limits: { samples: 4000 } }));
  const pods = [0, 1].map((index) => new Pod(limited, index));
  expect(await Promise.all(pods.map((pod) => pod.ended))).toEqual([0, 0]);
  for (const pod of pods) {
    expect(pod.events().find((event) => event.type === 'finishing')).toMatchObject({ reason: 'samples' });
  }
  const bad = await volume({ murmuration: 0 });
  expect(await new Pod(bad, 0).ended).toBe(2);
});

test('pods wait for their initial weights, and one that returns after the end completes', {
  timeout: TIMEOUT_MS,
}, async () => {
  await workplace.run('run', 'small.mjs', '--peers', '1', '--out', 'trained');
  const [trained] = readdirSync(workplace.path('trained'));
  const start = `start=trained/${trained}/replicas/0.mur`;
  await workplace.run('plan', 'small.mjs', '--peers', '2', '--set', start, '--out', 'manifest.json');
  const tuned = await volume(JSON.parse(readFileSync(workplace.path('manifest.json'), 'utf8')));
  const pods = [0, 1].map((index) => new Pod(tuned, index));
  await mkdir(workplace.path(`${tuned}/input`));
  await copyFile(workplace.path('start.mur'), workplace.path(`${tuned}/input/start.mur`));
  await workplace.write(`${tuned}/input/ready`, '');
  expect(await Promise.all(pods.map((pod) => pod.ended))).toEqual([0, 0]);
  const back = new Pod(tuned, 1);
  expect(await back.ended).toBe(0);
  expect(back.count('listening')).toBe(1);
});
