/**
 * Compares our backends with PyTorch on one thread, by CPU time. Steps on the same models and batch sizes alternate,
 * and the median ratio is reported.
 */
import { spawn, spawnSync } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import type { BackendName } from '../../src/config/backends.ts';
import { isFailure } from '../../src/support/errors.ts';
import { median, type Row } from './report.ts';
import { zooStep } from './steps.ts';

/** The minimum untimed warm-up, which lets the JIT compiler finish. */
const WARM_UP = { ms: 2000, steps: 3 };

/** For each model: the batch size, the number of turns, and the limits for the native and portable kernels. */
const networks = {
  'lenet-300-100': { batch: 64, turns: 100, native: 1.2, portable: 2.5 },
  'lenet-5': { batch: 64, turns: 20, native: 1.2, portable: 3 },
  'resnet-20': { batch: 64, turns: 5, native: 1.3, portable: 4 },
  'gpt-char': { batch: 12, turns: 10, native: 1.3, portable: 3 },
} as const;
type NetworkName = keyof typeof networks;
const kernels = { native: 'native', portable: 'wasm' } as const satisfies Record<string, BackendName>;

export type StepOverTorch = Record<NetworkName, { native: number | null; portable: number | null }>;

/** The ratios are null if PyTorch is not installed. `MURMUR_PYTHON` selects the interpreter. */
export async function compareWithTorch(): Promise<{ rows: Row[]; ratios: StepOverTorch | null }> {
  const torch = startTorch();
  if (torch === null) return { rows: [], ratios: null };
  const rows: Row[] = [];
  const ratios: Record<string, Record<string, number | null>> = {};
  for (const [name, { batch, turns, ...demands }] of Object.entries(networks)) {
    const torchStep = () => torch.step(`${name} ${batch}`);
    ratios[name] = {};
    for (const kind of ['native', 'portable'] as const) {
      const step = await zooStep(name, batch, kernels[kind]).catch((error: unknown) => {
        if (isFailure(error, 'BACKEND_UNAVAILABLE')) return null;
        throw error;
      });
      const times = step === null ? [] : await inTurns(step, torchStep, turns);
      const ratio = step === null ? null : median(times.map(([ours, theirs]) => ours / theirs));
      ratios[name][kind] = ratio;
      const [ours, theirs] = [0, 1].map((side) => median(times.map((pair) => pair[side]!))?.toFixed(1));
      const measured = step === null ? 'not compiled' : `${ours} ms, PyTorch ${theirs} ms`;
      const what = `step of ${name}, batch ${batch}: ${kind} over PyTorch`;
      rows.push({ figure: null, what, ratio, atMost: demands[kind], measured });
    }
  }
  torch.stop();
  return { rows, ratios: ratios as StepOverTorch };
}

/** Returns null if PyTorch is not installed. `step` sends a line to `torch_steps.py`, and returns its milliseconds. */
export function startTorch(): { step(line: string): Promise<number>; stop(): void } | null {
  const python = process.env['MURMUR_PYTHON'] ?? 'python3';
  if (spawnSync(python, ['-c', 'import torch']).status !== 0) return null;
  const child = spawn(python, [fileURLToPath(new URL('./torch_steps.py', import.meta.url))], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    async step(line) {
      child.stdin.write(`${line}\n`);
      return Number((await answers.next()).value);
    },
    stop: () => void child.stdin.end(),
  };
}

type Times = readonly [ours: number, theirs: number];

export async function inTurns(
  step: () => Promise<unknown>,
  torchStep: () => Promise<number>,
  turns: number,
): Promise<Times[]> {
  const startMs = performance.now();
  for (let taken = 0; taken < WARM_UP.steps || performance.now() - startMs < WARM_UP.ms; taken++) {
    await step();
    await torchStep();
  }
  const times: Times[] = [];
  for (let turn = 0; turn < turns; turn++) {
    const before = process.cpuUsage();
    await step();
    const { user, system } = process.cpuUsage(before);
    times.push([(user + system) / 1000, await torchStep()]);
  }
  return times;
}
