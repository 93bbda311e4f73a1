import type { Coding, ScriptSimulation, Simulation } from '../../../src/config/simulation.ts';
import { formatList, formatSeconds } from '../../../src/support/format.ts';
import { formatLogged } from './logged-values.ts';
import type { SummaryLine } from './summary-line.ts';

/** What a script's simulation has assumed. */
export type SimulatedSetup = ScriptSimulation & { readonly seed: number; readonly step: { readonly ms: number } };

export const CODING_TEXTS: Readonly<Record<Coding, string>> = {
  overlapped: 'charged, on one 2 GHz core beside the loop',
  blocking: "charged, on the loop's own 2 GHz core",
  free: 'not charged, so a large model will be slower on real machines',
};

/** Says what was simulated. */
export function simulationLines({ seed, links, step, coding, faults }: SimulatedSetup): SummaryLine[] {
  const { uplinkMbits, downlinkMbits, latencyMs, jitterMs } = links;
  const rateText = (mbits: typeof uplinkMbits) => (mbits === null ? 'unlimited' : `${rangeText(mbits)} Mbit/s`);
  const jitter = jitterMs > 0 ? `, ${jitterMs} ms jitter` : '';
  const stepText = rangeText([step.slowness].flat().map((factor) => factor * step.ms));
  const lines: SummaryLine[] = [
    ['simulated', `the clock and the network, with steps of ${stepText} ms and seed ${seed}; training was real`],
    [
      'simulated links',
      `${rateText(uplinkMbits)} up, ${rateText(downlinkMbits)} down, ${rangeText(latencyMs)} ms latency${jitter}`,
    ],
    ['coding time', CODING_TEXTS[coding]],
  ];
  if (faults.length > 0) lines.push(['planned faults', describeFaults(faults)]);
  return lines;
}

export function describeFaults(faults: Simulation['faults']): string {
  return formatList(faults.map(describeFault));
}

export function skippedFaultsText(faults: Simulation['faults']): string {
  return `the run ended before ${faults.length === 1 ? 'this fault' : 'these faults'}: ${describeFaults(faults)}`;
}

export function describeFault(fault: Simulation['faults'][number]): string {
  return `${fault.kind}${'peer' in fault ? ` of peer ${fault.peer}` : ''} at ${formatSeconds(fault.atMs / 1000)}`;
}

export function rangeText(values: number | readonly number[] | readonly number[][]): string {
  const all = [values].flat(2);
  return [...new Set([Math.min(...all), Math.max(...all)].map(formatLogged))].join(' to ');
}
