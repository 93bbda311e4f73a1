import type { Network } from '../../protocols/network.ts';
import { statusMaxIntervalMs } from '../../protocols/status/constants.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { type Clock, sleep } from '../../src/support/clock.ts';
import { isFailure, type MurmurError } from '../../src/support/errors.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import { PeriodicTasks } from '../../src/support/periodic-tasks.ts';
import { type EventReporter, MAX_TOLD_SHARDS } from '../events/event-reporter.ts';
import type { Connector } from './connector.ts';
import type { Members } from './members.ts';

/** Before an address at which nobody answered is dialed again: its peer may still be starting. Twice as long each time, up to the latter. */
const [FIRST_RETRY_MS, JOIN_RETRY_MS] = [50, 500];
/**
 * A peer looks this long for somebody of its run, and then waits as long for all planned peers to meet; so much more for each of
 * them, as many on one machine come one after the other: 64 took 280 s on two processors with thirty other things to do.
 */
const MEETING_PATIENCE_MS = 120_000;
const MEETING_PATIENCE_MS_PER_PEER = 4_000;
export function meetingPatienceMs(planned: number): number {
  return MEETING_PATIENCE_MS + MEETING_PATIENCE_MS_PER_PEER * planned;
}

/** Between two reports of whom a peer waits for. */
export const WAITING_MS = 10_000;
/** A peer that is there for so long and not ready is named. */
const LATE_MS = 30_000;

export interface BootstrapComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly members: Members;
  readonly connector: Connector;
  readonly reporter: EventReporter;
  /** Null where nothing is exchanged. */
  /** Whether a peer's updates have caught up here. Null if nothing is exchanged. */
  readonly feeds: { reaches(owner: PeerName): boolean } | null;
}

export interface BootstrapInit {
  /** Peers of the run, this one included. */
  readonly planned: number;
  /** This peer's shard; null before it is agreed. */
  readonly shard: () => number | null;
  /** Whether peers are known without a connection. */
  readonly byGossip: boolean;
  readonly signal: AbortSignal;
}

/** How a peer finds the run and the run starts: joining somebody, then waiting until all have met. */
export class Bootstrap {
  readonly #components: BootstrapComponents;
  readonly #planned: number;
  readonly #shard: () => number | null;
  readonly #patienceMs: number;
  readonly #byGossip: boolean;
  readonly #signal: AbortSignal;
  /** When somebody was first known to train. */
  #trainingMs: number | null = null;
  /** Why an address has led to nobody, the latest time. */
  #failure: MurmurError | null = null;
  /** Peers that were told of as late. */
  readonly #late = new Set<PeerName>();

  constructor(components: BootstrapComponents, { planned, shard, byGossip, signal }: BootstrapInit) {
    this.#components = components;
    this.#planned = planned;
    this.#shard = shard;
    this.#patienceMs = meetingPatienceMs(planned);
    this.#byGossip = byGossip;
    this.#signal = signal;
  }

  /**
   * Dials all addresses until somebody who runs the same manifest is met, at one of them or because it came here. Those that
   * lead to this very peer are left out: with no others it is the first one. Throws JOIN_FAILED when nobody is met before
   * patience ends, MANIFEST_MISMATCH and CONFIG_INVALID at once.
   */
  async join(addresses: readonly string[]): Promise<void> {
    const { clock, members } = this.#components;
    const end = linkedAbort(this.#signal);
    const patience = new Timeout(clock, this.#patienceMs);
    const stopTelling = this.#tellWaiting();
    const reaching = addresses.map((address) => this.#reach(address, end.signal));
    const isMet = () => members.live().length > 0;
    const meeting = async () => {
      while (!end.signal.aborted && !patience.isOver && !isMet()) {
        await firstNotified([members.changes, patience], end.signal);
      }
    };
    try {
      await Promise.race([meeting(), Promise.all(reaching)]);
      if (patience.isOver && !isMet() && this.#failure !== null) throw this.#failure;
    } finally {
      end.abort();
      patience.cancel();
      stopTelling();
    }
  }

  /**
   * Waits until all planned peers are ready and their feeds open, or until one trains already: who comes later has to
   * catch up first.
   *
   * @param ready called once the feeds from all whom this peer knows are level, or when it is late for that
   * @returns whether they came before patience ended
   */
  async meetAll(ready: (level: boolean) => void): Promise<boolean> {
    const { clock, members } = this.#components;
    const signal = this.#signal;
    const patience = new Timeout(clock, this.#patienceMs);
    const stopTelling = this.#tellWaiting();
    // Once, rather than with every wait: each word of everybody ends one.
    const giveUp = () => patience.notify();
    signal.addEventListener('abort', giveUp);
    const until = async (test: () => boolean) => {
      while (!signal.aborted && !patience.isOver && !test()) await firstNotified([members.changes, patience]);
    };
    await until(() => members.anyTrains() || this.#reachesAll());
    ready(this.#reachesAll());
    await until(() => this.#allMet());
    signal.removeEventListener('abort', giveUp);
    patience.cancel();
    stopTelling();
    return !patience.isOver;
  }

  /** Returns once this address has led to a peer of the run, or to this very one. */
  async #reach(address: string, signal: AbortSignal): Promise<void> {
    const { clock, network, connector } = this.#components;
    for (let retryMs = FIRST_RETRY_MS; !signal.aborted; retryMs = Math.min(2 * retryMs, JOIN_RETRY_MS)) {
      try {
        // One that is under way goes on once another has led to somebody: its peer, too, is to be met.
        const peer = await connector.dialer.reach(address, this.#signal);
        if (peer !== network.self) await connector.meet(peer);
        return;
      } catch (error) {
        if (signal.aborted) return;
        if (!isFailure(error) || error.code === 'MANIFEST_MISMATCH' || error.code === 'CONFIG_INVALID') throw error;
        this.#failure = error;
        await sleep(clock, retryMs, signal);
      }
    }
  }

  /** Says at intervals for whom this peer waits, until the returned function is called. */
  #tellWaiting(): () => void {
    const { clock } = this.#components;
    const startMs = clock.nowMs();
    const tasks = new PeriodicTasks(clock);
    tasks.after(WAITING_MS, () => tasks.every(WAITING_MS, () => this.#tell(clock.nowMs() - startMs)));
    return () => tasks.stop();
  }

  /** Some of the shards of which no peer is ready. */
  missingShards(): number[] {
    const live = this.#components.members.live();
    const ready = new Set(live.map(({ status }) => (status?.state === 'joining' ? null : status?.shard)));
    ready.add(this.#shard());
    const shards = Array.from({ length: this.#planned }, (_, shard) => shard);
    return shards.filter((shard) => !ready.has(shard)).slice(0, MAX_TOLD_SHARDS);
  }

  #tell(waitedMs: number): void {
    const { members, reporter } = this.#components;
    const live = members.live();
    reporter.say({
      type: 'waiting',
      members: live.length + 1,
      planned: this.#planned,
      shards: this.missingShards(),
      waitedSeconds: waitedMs / 1000,
      patienceSeconds: this.#patienceMs / 1000,
      ...(live.length === 0 && this.#failure !== null && { problem: this.#failure.message }),
    });
    if (waitedMs < LATE_MS) return;
    for (const member of live) {
      if (member.status?.state !== 'joining' || this.#late.has(member.name)) continue;
      this.#late.add(member.name);
      reporter.late(member, 'is there, and not ready yet');
    }
  }

  #allMet(): boolean {
    const { clock, members } = this.#components;
    const areAll = members.contributing() >= this.#planned;
    if (members.anyTrains()) {
      this.#trainingMs ??= clock.nowMs();
      // Everyone has said a word by then; before, its steps would weigh as those of one of a few.
      return !this.#byGossip || areAll || clock.nowMs() - this.#trainingMs >= statusMaxIntervalMs(this.#planned);
    }
    return areAll && this.#reachesAll();
  }

  #reachesAll(): boolean {
    const { members, feeds } = this.#components;
    return members.everyLive(({ name }) => feeds?.reaches(name) ?? true);
  }
}
