/** One turn of a stream takes this much of the budget's time, so that even dozens of streams each move every second or two. */
export const PIECE_MS = 50;
/** Smaller pieces would be mostly headers, which take 30 bytes each. */
export const MIN_PIECE_BYTES = 256;
/** After a pause, any stream may send this many pieces at once. It makes up for timers that fire late. */
export const BURST_PIECES = 2;

/**
 * Unused budget is saved for this long, and excess control traffic is owed for this long. A round is sent at once if
 * the savings cover it, so this exceeds the duration of a round.
 */
export const AVERAGING_MS = 120_000;

/**
 * Control traffic never reduces the rate of paced streams below this, or below the budget if that is lower. It cannot be
 * delayed, so it would otherwise stop all updates if it alone exceeded a tiny budget.
 */
export const MIN_PACED_BYTES_PER_SECOND = 500;

/**
 * The first bytes of a circuit or a transfer count as control traffic. They hold its handshakes, or all of a description
 * or header. Peers that began to train before their circuit is open would size their updates for their faster paths.
 */
export const SETUP_BYTES = 8192;
