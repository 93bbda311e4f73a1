import { Command, Option } from 'commander';
import {
  describeEstimate,
  isSidecarTooSlow,
  SIDECAR_TOO_SLOW_MESSAGE,
  TOO_SLOW_MESSAGE,
} from '../peer/planner/estimate.ts';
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
  .description('estimate the speed-up of your own training loop in a swarm with a given uplink')
  .requiredOption('--parameters <n>', 'number of trainable parameters, such as 124M or 1.5B', parseParameters)
  .addOption(
    new Option('--step <time>', 'time of one optimizer step, such as 300ms or 2s')
      .argParser(parseStepTime)
      .default(1_000, '1s'),
  )
  .addOption(
    new Option('--uplink <speed>', "each peer's upload speed, such as 20mbit")
      .argParser(parseUplink)
      .default(12.5e6, '100mbit'),
  )
  .option('--peers <n>', 'number of peers', parseSwarmPeers, 4)
  .action(({ parameters, step, uplink, peers }: EstimateFlags) => {
    const estimate = estimateLoop({ parameters, stepMs: step, uplinkBytesPerSecond: uplink, peers });
    const { bits, plan, speedUp } = describeEstimate(estimate);
    const setup = `${peers} peers, with steps of ${step / 1000} s and uplinks of ${uplink / 125_000} Mbit/s`;
    const workers = estimate.threads === 0 ? '' : `, and up to ${estimate.threads} more for its coding threads`;
    process.stdout.write(`This is an estimate for ${setup}.
It scales figures that were measured on smaller models.

upload       ${bits}, for all receivers together
plan         ${plan}
cores        1 for the sidecar${workers}
sidecar      busy for ${Math.round(100 * estimate.busyShare)}% of the time on one slow core, beside a loop on a GPU
host memory  ${formatBytes(estimate.memoryBytes)} per peer, beside the loop
speed-up     ${speedUp}

The speed-up is how many times fewer steps each peer needs than one machine with all the data. The range was measured
with four peers, seven small models and mixed data. Yours may differ, and is far lower if each peer has its own classes.
`);
    if (estimate.isTooSlow) printNotice(TOO_SLOW_MESSAGE);
    if (isSidecarTooSlow(estimate)) printNotice(`on such a core, ${SIDECAR_TOO_SLOW_MESSAGE}`);
  });
