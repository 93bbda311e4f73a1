import { isOf, type OriginKey, originKey, type PeerName } from './origin.ts';

/**
 * Tracks the origin (peer name and incarnation) under which a peer publishes. A peer switches to a new origin when it
 * discards updates that it has already published, so that no sequence number is used twice. See src/sum/README.md.
 */
export class Identity {
  readonly peer: PeerName;
  readonly #drawIncarnation: () => bigint;
  #origin: OriginKey;
  /** Every origin that this process has used. */
  readonly #used = new Set<OriginKey>();

  /** @param drawIncarnation Returns 64 random bits. */
  constructor(peer: PeerName, drawIncarnation: () => bigint) {
    this.peer = peer;
    this.#drawIncarnation = drawIncarnation;
    this.#origin = this.drawOrigin();
    this.#used.add(this.#origin);
  }

  get origin(): OriginKey {
    return this.#origin;
  }

  /** Returns a new random origin for this peer, which can be passed to `become`. */
  drawOrigin(): OriginKey {
    return originKey({ peer: this.peer, incarnation: this.#drawIncarnation() });
  }

  become(origin: OriginKey): void {
    this.#origin = origin;
    this.#used.add(origin);
  }

  /** Returns whether `origin` belongs to this peer but is not its current origin. */
  isFormer(origin: OriginKey): boolean {
    return origin !== this.#origin && isOf(origin, this.peer);
  }

  /**
   * Returns whether `origin` has this peer's name but belongs to another process: either an earlier one, or one that
   * has a copy of this peer's key.
   */
  isOfAnotherProcess(origin: OriginKey): boolean {
    return isOf(origin, this.peer) && !this.#used.has(origin);
  }
}
