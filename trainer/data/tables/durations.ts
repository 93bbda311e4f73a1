/** "22:36", "10:36:00 PM", pandas' "-1 days +22:36:00.5" and Python's "1 day, 2:03:04". */
const CLOCK = /^(?:(-?\d+) days?,? \+?|(-))?(\d+):([0-5]\d)(?::([0-5]\d(?:\.\d+)?))?(?: ?([AP])M)?$/i;
const WHOLE_DAYS = /^(-?\d+) days?$/;
/** ISO 8601, without the units whose length varies. */
const ISO = /^P(?!T?$)(?:(-?\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/;
const DAY_SECONDS = 86_400;

/**
 * Returns the seconds of a duration, or of a time of day since midnight. Returns NaN for any other text.
 *
 * @param isShort whether the text has only hours and minutes. Next to "1:02:03", "59:30" might be minutes and seconds.
 */
export function secondsOf(text: string, isShort: boolean): number {
  const clock = CLOCK.exec(text);
  if (clock === null) {
    const parts = isShort ? null : (WHOLE_DAYS.exec(text) ?? ISO.exec(text));
    return parts === null ? Number.NaN : total(parts.slice(1));
  }
  const [, days, minus, hour, minutes, seconds, half] = clock;
  if (isShort !== (seconds === undefined)) return Number.NaN;
  const hours = half === undefined ? hour : (Number(hour) % 12) + (half.toUpperCase() === 'P' ? 12 : 0);
  return (minus === undefined ? 1 : -1) * total([days, hours, minutes, seconds]);
}

function total([days = 0, hours = 0, minutes = 0, seconds = 0]: readonly (string | number | undefined)[]): number {
  return Number(days) * DAY_SECONDS + Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds);
}

/** Writes a duration as pandas does, to the microsecond. */
export function durationText(seconds: number): string {
  const microseconds = Math.round(seconds * 1e6);
  const days = Math.floor(microseconds / (DAY_SECONDS * 1e6));
  const rest = microseconds - days * DAY_SECONDS * 1e6;
  const clock = [rest / 3.6e9, (rest / 6e7) % 60, (rest / 1e6) % 60].map((part) =>
    `${Math.floor(part)}`.padStart(2, '0'),
  );
  const fraction = rest % 1e6 === 0 ? '' : `.${`${rest % 1e6}`.padStart(6, '0')}`;
  return `${days} days ${days < 0 ? '+' : ''}${clock.join(':')}${fraction}`;
}
