import type { Network } from '../../protocols/network.ts';
import type { UpdateSource } from '../../protocols/updates/update-source.ts';
import type { UpdateLog } from '../../src/sum/update-log.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { Inbox } from '../feeds/inbox.ts';
import type { Members } from '../membership/members.ts';
import type { SplitWatch } from '../membership/split-watch.ts';
import type { Counters } from '../progress/counters.ts';
import type { DelayMeter } from '../progress/delay-meter.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';
import type { RoundOutput } from '../replica/hosts/replica-host.ts';
import type { ExchangeSetting } from '../replica/publishing/publisher.ts';

export interface ControlComponents {
  readonly clock: Clock;
  readonly network: Network;
  readonly members: Members;
  readonly split: SplitWatch;
  readonly inbox: Inbox;
  readonly log: UpdateLog;
  readonly source: UpdateSource;
  readonly swarm: SwarmClock;
  readonly delays: DelayMeter;
  readonly counters: Counters;
  readonly reporter: EventReporter;
}

/** Chooses the local steps, partitions and density of each round. */
export interface ExchangeControl {
  /** Returns the settings for the round that is starting. */
  setting(swarmSamples: number): ExchangeSetting;
  /** How long the next round may wait for the other peers' updates of the last one. Defaults to 0. */
  readonly patienceMs?: number;
  /** Whether an update that is worth that wait has yet to arrive. */
  readonly expectsUpdate?: boolean;
  /** Called after each round. */
  ended(output: RoundOutput): void;
}
