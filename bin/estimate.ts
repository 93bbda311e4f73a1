import { Command, Option } from 'commander';
import { estimateLoop, type SwarmAdvice, worthwhileSwarm } from '../loop/process/estimate-loop.ts';
import {
  describeEstimate,
  isSidecarTooSlow,
  MANY_PEERS,
  SIDECAR_TOO_SLOW_MESSAGE,
  TOO_SLOW_MESSAGE,
} from '../peer/planner/estimate.ts';
import { formatBytes } from '../src/support/format.ts';
import { BYTES_PER_MBIT } from '../src/support/units.ts';
import { parseCores, parseMaxSteps, parseParameters, parseStepTime, parseSwarmPeers, parseUplink } from './flags.ts';
import { printNotice } from './output.ts';

interface EstimateFlags {
  parameters: number;
  step: number;
  uplink: number;
  peers: number;
  cores?: number;
  maxSteps?: number;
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
  .option('--max-steps <n>', 'steps per peer in the whole run (default: thousands)', parseMaxSteps)
  .option('--cores <n>', "CPU cores of each peer's job (default: as many as the model needs)", parseCores)
  .action(({ parameters, step, uplink, peers, cores, maxSteps }: EstimateFlags) => {
    const loop = { parameters, stepMs: step, uplinkBytesPerSecond: uplink, cores, maxSteps };
    const estimate = estimateLoop({ ...loop, peers });
    const [direct, forwarded] = [worthwhileSwarm(loop), worthwhileSwarm({ ...loop, hasForwarder: true })];
    const { bits, plan, speedUp } = describeEstimate(estimate);
    const setup = `${peers} peers, with steps of ${step / 1000} s and uplinks of ${uplink / BYTES_PER_MBIT} Mbit/s`;
    const threads = estimate.threads === 0 ? 'one slow core' : `a pool of ${estimate.threads} threads`;
    process.stdout.write(`This is an estimate for ${setup}.
It scales figures that were measured on smaller models.

upload       ${bits}, for all receivers together
plan         ${plan}
cores        ${cores ?? estimate.neededCores} per peer; this model needs ${estimate.neededCores}, including one for the loop
sidecar      busy for ${Math.round(100 * estimate.busyShare)}% of the time on ${threads}, beside a loop on a GPU
host memory  ${formatBytes(estimate.memoryBytes)} per peer, beside the loop
speed-up     ${speedUp}
peers        ${direct === null ? 'no swarm is expected to beat one machine' : describeSwarm(direct)}
forwarder    ${describeForwarder(forwarded, direct)}

The speed-up is how many times as fast as one machine with all the data the swarm is, by the clock. The range was measured
on small models and IID data, with up to ${MANY_PEERS} peers. Yours may differ. It is far lower if each peer has its own classes,
or if the latency is many steps long.
`);
    if (estimate.isTooSlow) printNotice(TOO_SLOW_MESSAGE);
    if (isSidecarTooSlow(estimate)) printNotice(`on such cores, ${SIDECAR_TOO_SLOW_MESSAGE}`);
  });

function describeSwarm({ peers, estimate }: SwarmAdvice): string {
  return `about ${peers} peers are worth having, for a speed-up of ${describeEstimate(estimate).speedUp}`;
}

function describeForwarder(forwarded: SwarmAdvice | null, direct: SwarmAdvice | null): string {
  const meanOf = (advice: SwarmAdvice | null) => advice?.estimate.speedUp?.mean ?? 0;
  if (forwarded === null || meanOf(forwarded) <= meanOf(direct)) return 'would add nothing';
  const mbits = Number((forwarded.totalBytesPerSecond / BYTES_PER_MBIT).toPrecision(2));
  return `with one that uploads ${mbits} Mbit/s, ${describeSwarm(forwarded)}`;
}
