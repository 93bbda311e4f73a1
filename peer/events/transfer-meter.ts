/** A transfer is first reported after this long, so that short ones stay silent, and then at that interval. */
const FIRST_REPORT_MS = 2_000;
const REPORT_MS = 10_000;
/** A transfer that has made no progress for this long was abandoned. */
const ABANDONED_MS = 120_000;

interface Transfer {
  readonly startMs: number;
  readonly startBytes: number;
  bytes: number;
  lastMs: number;
  reportedMs: number | null;
}

/** Decides when to report the progress of long transfers, and estimates the time that they still take. */
export class TransferMeter {
  readonly #transfers = new Map<string, Transfer>();

  /** Returns the seconds left if a report is due, and null otherwise. The end of a reported transfer is always due. */
  record(key: string, bytes: number, totalBytes: number, nowMs: number): number | null {
    for (const [other, each] of this.#transfers) {
      if (nowMs - each.lastMs > ABANDONED_MS || (other === key && bytes < each.bytes)) this.#transfers.delete(other);
    }
    const fresh = { startMs: nowMs, startBytes: bytes, bytes, lastMs: nowMs, reportedMs: null };
    const transfer: Transfer = Object.assign(this.#transfers.get(key) ?? fresh, { bytes, lastMs: nowMs });
    const { startMs, startBytes, reportedMs } = transfer;
    if (bytes >= totalBytes) {
      this.#transfers.delete(key);
      return reportedMs === null ? null : 0;
    }
    this.#transfers.set(key, transfer);
    const dueMs = reportedMs === null ? startMs + FIRST_REPORT_MS : reportedMs + REPORT_MS;
    if (nowMs < dueMs || bytes === startBytes) return null;
    transfer.reportedMs = nowMs;
    return ((totalBytes - bytes) * (nowMs - startMs)) / (bytes - startBytes) / 1000;
  }
}
