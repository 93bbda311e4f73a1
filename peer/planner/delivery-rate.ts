/** The window spans at least this much time and this many deliveries, so that the sizes of single rounds average out. */
const WINDOW_MS = 1_000;
const MIN_DELIVERIES = 3;
/** A link that seems idle may have a token bucket, so the rate is at most this multiple of the actual throughput. */
const MAX_GAIN = 1.25;

export interface LinkTransfer {
  readonly bytes: number;
  /** When the bytes were sent, and when the last of them left the link. */
  readonly sentMs: number;
  readonly leftMs: number;
}

/** Measures the bytes per ms that a link has recently delivered while it was busy. */
export class DeliveryRate {
  readonly #window: { readonly bytes: number; readonly busyMs: number; readonly leftMs: number }[] = [];

  /** Records a delivery, and returns the rate, or 0 while there are too few deliveries. */
  add({ bytes, sentMs, leftMs }: LinkTransfer): number {
    const window = this.#window;
    const freeMs = window.at(-1)?.leftMs ?? sentMs;
    window.push({ bytes, busyMs: Math.max(0, leftMs - Math.max(sentMs, freeMs)), leftMs: Math.max(leftMs, freeMs) });
    while (window.length > MIN_DELIVERIES + 1 && leftMs - window[1]!.leftMs >= WINDOW_MS) window.shift();
    if (window.length <= MIN_DELIVERIES) return 0;
    // The oldest delivery only marks the start of the window.
    const counted = window.slice(1);
    const sumOf = (key: 'bytes' | 'busyMs') => counted.reduce((sum, each) => sum + each[key], 0);
    const spanMs = Math.max(WINDOW_MS, leftMs - window[0]!.leftMs);
    return sumOf('bytes') / Math.max(sumOf('busyMs'), spanMs / MAX_GAIN);
  }
}
