/**
 * Compares whole steps with AdamW on the `tensorflow` backend with PyTorch's, on one thread and in turns. Ours include
 * the device's side of a sync.
 *
 * Usage: npx tsx benchmarks/micro/tensorflow.ts [MODEL]
 */

import { TrialTraining } from '../../bin/doctor/trial-training.ts';
import { setTensorFlowEnvironment } from '../../trainer/machine/tensorflow-home.ts';
import { topologyOf } from '../../trainer/models/zoo.ts';
import { median } from './report.ts';
import { inTurns, startTorch } from './torch.ts';

const MODELS = { 'gpt-char': { batchSize: 12, turns: 40 }, 'resnet-20': { batchSize: 64, turns: 10 } };

setTensorFlowEnvironment();
const torch = startTorch();
if (torch === null) throw new Error('PyTorch is not installed; set MURMUR_PYTHON to an interpreter that has it');
for (const [name, { batchSize, turns }] of Object.entries(MODELS)) {
  if (name !== (process.argv[2] ?? name)) continue;
  const trial = await TrialTraining.create({
    backend: 'tensorflow',
    topology: topologyOf(name).topology,
    training: { optimizer: 'adamw', batchSize, learningRate: 1e-3, weightDecay: 0.01, clipNorm: 1 },
  });
  const times = await inTurns(
    () => trial.step(),
    () => torch.step(`${name} ${batchSize} whole`),
    turns,
  );
  const [ours, theirs] = [0, 1].map((side) => median(times.map((pair) => pair[side]!))!.toFixed(0));
  const ratio = median(times.map(([one, other]) => one / other))!.toFixed(2);
  console.log(`${name}, batch ${batchSize}: ${ours} ms, PyTorch ${theirs} ms, ratio ${ratio}`);
}
torch.stop();
