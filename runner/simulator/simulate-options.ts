import type { PeerEvent } from '../../peer/events/events.ts';
import type { LinkSettings } from '../../protocols/transports/simulated/link-settings.ts';
import { BYTES_PER_MBIT } from '../../src/support/units.ts';

export interface SimulateOptions {
  /** Virtual time of one optimizer step. Defaults to 5 ms. */
  readonly stepMs?: number;
  /** Upload bandwidth of each peer. Defaults to 1000 Mbit/s. */
  readonly uplinkMbits?: number;
  /** Download bandwidth of each peer. Unlimited by default. */
  readonly downlinkMbits?: number;
  /** One-way latency between peers. Defaults to 0.5 ms. */
  readonly latencyMs?: number;
  readonly onEvent?: (event: PeerEvent) => void;
  /** Aborts the simulation, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** Fills in the defaults of a simulation. */
export function resolveSimulation(options: SimulateOptions): {
  stepMs: number;
  link: LinkSettings;
  observers: Pick<SimulateOptions, 'onEvent' | 'signal'>;
} {
  const { stepMs = 5, uplinkMbits = 1000, downlinkMbits, latencyMs = 0.5, ...observers } = options;
  const downlink = downlinkMbits === undefined ? {} : { downBytesPerSecond: BYTES_PER_MBIT * downlinkMbits };
  return { stepMs, link: { latencyMs, bytesPerSecond: BYTES_PER_MBIT * uplinkMbits, ...downlink }, observers };
}
