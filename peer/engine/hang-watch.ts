import type { Clock } from '../../src/system/clock.ts';
import type { Member } from '../membership/member.ts';

/** A loop may evaluate or save for minutes without a step. This is also the default timeout of PyTorch's Gloo backend. */
export const HUNG_AFTER_MS = 30 * 60_000;

/** Finds the peers whose loop hangs. Their sidecar still answers, so the failure detector never suspects them. */
export class HangWatch {
  readonly #clock: Clock;
  readonly #lastProgress = new Map<Member, { readonly progress: string; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call regularly, because the time counts from the first call that sees a peer's latest progress. */
  hangs(member: Member): boolean {
    const { status, samples } = member;
    // A peer that downloads the weights or uploads its last updates depends on the link, and not on its loop.
    if (status === null || status.state === 'joining' || status.loop?.final) return false;
    const [progress, nowMs] = [`${status.origin} ${samples}`, this.#clock.nowMs()];
    if (this.#lastProgress.get(member)?.progress !== progress)
      this.#lastProgress.set(member, { progress, atMs: nowMs });
    return nowMs - this.#lastProgress.get(member)!.atMs >= HUNG_AFTER_MS;
  }
}
