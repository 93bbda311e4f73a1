import { Command } from 'commander';
import { describeEstimate, TOO_SLOW_MESSAGE } from '../peer/planner/estimate.ts';
import { estimateLoop } from '../runner/sidecar/estimate-loop.ts';
import { formatBytes } from '../src/support/format.ts';
import { parseParameters, parseStepTime, parseSwarmPeers, parseUplink } from './flags.ts';
import { printNotice } from './output.ts';

interface EstimateFlags {
  parameters: number;
  step: number;
  uplink: number;
  peers: number;
}

export const estimateCommand = new Command('estimate')
  .description('estimate what your own training loop gains from a swarm on a given uplink')
  .requiredOption('--parameters <n>', 'number of trainable parameters, such as 124M or 1.5B', parseParameters)
  .requiredOption('--step <time>', 'time of one optimizer step, such as 300ms or 2s', parseStepTime)
  .requiredOption('--uplink <speed>', "each peer's upload speed, such as 20mbit", parseUplink)
  .option('--peers <n>', 'number of peers', parseSwarmPeers, 4)
  .action(({ parameters, step, uplink, peers }: EstimateFlags) => {
    const estimate = estimateLoop({ parameters, stepMs: step, uplinkBytesPerSecond: uplink, peers });
    const { bits, plan, gain } = describeEstimate(estimate);
    process.stdout.write(`upload          ${bits}, for all receivers together
plan            ${plan}
host memory     ${formatBytes(estimate.memoryBytes)} per peer, beside the loop
estimated gain  ${gain}, where 0% is one peer alone and 100% is DDP

The gain is an estimate. It was measured with four peers and a small GPT, and your model may differ.
`);
    if (estimate.isTooSlow) printNotice(TOO_SLOW_MESSAGE);
  });
