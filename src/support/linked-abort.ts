/** A shared abort reason. Without one, Node creates an exception and a stack trace for every abort. */
const ABORT_REASON = new DOMException('the operation was aborted', 'AbortError');

class LinkedAbort extends AbortController {
  override abort(): void {
    super.abort(ABORT_REASON);
  }
}

/**
 * Returns a controller that aborts when `signal` does. The caller must abort it when done, which removes its listener
 * from `signal`. Use this for frequent short operations, because Node's `AbortSignal.any` leaks one weak reference on a
 * long-lived signal per call.
 */
export function linkedAbort(signal: AbortSignal): AbortController {
  const linked = new LinkedAbort();
  const abort = () => linked.abort();
  if (signal.aborted) abort();
  else {
    signal.addEventListener('abort', abort, { once: true });
    linked.signal.addEventListener('abort', () => signal.removeEventListener('abort', abort), { once: true });
  }
  return linked;
}

/** Returns a promise that rejects with the abort reason when `signal` aborts. */
export function rejectOnAbort(signal: AbortSignal | undefined): Promise<never> {
  return new Promise((_resolve, reject) => {
    if (signal?.aborted) reject(signal.reason);
    signal?.addEventListener('abort', () => reject(signal.reason), { once: true });
  });
}
