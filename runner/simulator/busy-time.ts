import { linksOf } from '../../protocols/transports/simulated/link-settings.ts';
import { MAX_LOCAL_STEPS, type SwarmConfig } from '../../src/config/swarm-config.ts';
import type { Fault } from './faults.ts';
import type { ComputeModel } from './virtual-machine.ts';
import { peerName } from './virtual-peer.ts';

/** A parameter server receives and returns every peer's float32 model, and the messages have overhead. */
const BYTES_PER_PARAMETER = 16;

export interface BusyTimeInit {
  readonly config: SwarmConfig;
  readonly model: ComputeModel;
  readonly link: Parameters<typeof linksOf>[0];
  readonly faults?: readonly Fault[];
}

/**
 * Returns a bound on the virtual time for which a healthy swarm shows no progress. It covers the wait for the last fault,
 * the longest round on the slowest machine, and a dense exchange over the slowest link.
 */
export function longestBusyMs({ config, model, link, faults = [] }: BusyTimeInit): number {
  const slowed = faults.flatMap((fault) => (fault.kind === 'slow' ? fault.slowness : []));
  const slowness = Math.max(1, ...(model.slowness ?? []), ...slowed);
  let bytesPerSecond = Number.POSITIVE_INFINITY;
  for (const links of [link, ...faults.flatMap((fault) => (fault.kind === 'relink' ? fault.link : []))].map(linksOf))
    for (let index = 0; index < config.peers; index++) {
      const { bytesPerSecond: up = bytesPerSecond, downBytesPerSecond = up } = links.bandwidthOf(peerName(index));
      bytesPerSecond = Math.min(bytesPerSecond, up, downBytesPerSecond);
    }
  const lastFaultMs = Math.max(0, ...faults.map(({ atMs }) => atMs));
  const roundMs = slowness * (MAX_LOCAL_STEPS * model.stepMs + model.evaluationMs);
  return lastFaultMs + roundMs + (1000 * BYTES_PER_PARAMETER * config.layout.size * config.peers) / bytesPerSecond;
}
