export const BYTES_PER_MBIT = 125_000;
