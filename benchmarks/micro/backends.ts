/**
 * Measures one gradient step on a backend: median CPU time (more reliable on a shared machine), median wall time and
 * resident memory. The backend defaults to the best available; the thread count applies to `native`.
 *
 * Usage: npx tsx benchmarks/micro/backends.ts [BACKEND] [THREADS]
 */

import type { BackendName } from '../../src/config/backends.ts';
import { useKernelThreads } from '../../trainer/compute/kernel-set.ts';
import { setTensorFlowEnvironment } from '../../trainer/machine/tensorflow-home.ts';
import { median } from './report.ts';
import { zooStep } from './steps.ts';

const WARM_UP_STEPS = 10;
const backend = (process.argv[2] as BackendName | undefined) ?? null;

async function measure(name: string, count: number, steps: number): Promise<void> {
  const step = await zooStep(name, count, backend);
  for (let i = 0; i < WARM_UP_STEPS; i++) await step();
  const timesMs: number[] = [];
  const passedMs: number[] = [];
  for (let i = 0; i < steps; i++) {
    const before = process.cpuUsage();
    const beganMs = performance.now();
    await step();
    const { user, system } = process.cpuUsage(before);
    timesMs.push((user + system) / 1000);
    passedMs.push(performance.now() - beganMs);
  }
  const residentMb = process.memoryUsage.rss() / 1e6;
  console.log(
    `${name} batch ${count}: CPU ${median(timesMs).toFixed(2)} ms, wall ${median(passedMs).toFixed(2)} ms, resident ${residentMb.toFixed(0)} MB`,
  );
}

setTensorFlowEnvironment();
useKernelThreads(Number(process.argv[3] ?? 1));
await measure('lenet-300-100', 64, 200);
await measure('lenet-5', 64, 20);
await measure('resnet-20', 64, 5);
await measure('gpt-char', 12, 20);
process.exit(0);
