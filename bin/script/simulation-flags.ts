import { type Command, Option } from 'commander';
import { CODINGS } from '../../src/config/simulation.ts';
import { parseHangTimeout, parseLatency } from '../flags.ts';

/** Adds the flags that `exec` and `compare` share. */
export function takesSimulation(command: Command): Command {
  return command
    .option('--latency <time>', "one-way latency of a script's simulated links, such as 30ms", parseLatency)
    .addOption(
      new Option('--coding <name>', 'how simulated peers pay for encoding and decoding (default: overlapped)').choices(
        CODINGS,
      ),
    )
    .option(
      '--timeout <seconds>',
      'real time without a step after which a simulated script counts as hung (default: 300)',
      parseHangTimeout,
    );
}
