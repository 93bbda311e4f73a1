import type { WireKind } from '../summary/wire-bytes.ts';

/** A colorblind-safe palette (Okabe and Ito, "Color Universal Design", 2008), with a lighter blue for dark mode. */
const blue = '#2281c4';
const orange = '#e69f00';
const green = '#009e73';
const purple = '#cc79a7';
const sky = '#56b4e9';
const vermilion = '#d55e00';
const yellow = '#f0e442';
const gray = '#8a939f';

const palette = [blue, orange, green, purple, sky, vermilion];

/** Curves for the whole swarm use the page's text color. */
export const swarmColor = 'currentColor';

/** One color per peer, the same in every plot. If the palette is too small, hues are spaced evenly instead. */
export function peerColors(count: number): readonly string[] {
  if (count <= palette.length) return palette.slice(0, count);
  return Array.from({ length: count }, (_, index) => `hsl(${Math.round((index * 360) / count)} 65% 55%)`);
}

export const wireColors: Readonly<Record<WireKind, string>> = {
  entries: blue,
  heads: sky,
  replica: green,
  credit: purple,
  status: orange,
  hello: vermilion,
  upkeep: yellow,
  transport: gray,
};
