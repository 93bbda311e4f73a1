import type { Image } from './image.ts';

/** The interleaved samples that a decoder returns: gray or RGB, with or without alpha. */
export interface Raster {
  readonly width: number;
  readonly height: number;
  readonly data: Uint8Array | Uint8ClampedArray | Uint16Array;
  /** The one color that is transparent, in files that have no alpha channel. */
  readonly colorKey?: Uint16Array | undefined;
}

/** The settings for converting rasters to opaque 8-bit images. All images of a data set use the same settings. */
export interface Rendering {
  /** Significant bits of 16-bit samples. The default is 16. */
  readonly bitDepth?: number | undefined;
  /** Gray level that transparent pixels are composited onto. The default is white. */
  readonly background?: number | undefined;
}

/** A rendered image, with the statistics from which a data set's rendering is chosen. */
export interface RenderedImage extends Image {
  /** The largest visible sample of a 16-bit image. */
  readonly peak?: number | undefined;
  /** The darkest and brightest visible samples of an image that has transparent pixels, from 0 to 255. */
  readonly foreground?: { readonly min: number; readonly max: number } | undefined;
}

export const WHITE = 255;
/** A foreground that stays this close to the background everywhere counts as invisible. */
const MIN_CONTRAST = 32;

export function render({ width, height, data, colorKey }: Raster, rendering: Rendering): RenderedImage {
  const stride = data.length / (width * height);
  const channels = stride < 3 ? 1 : 3;
  if (stride === channels && data instanceof Uint8Array && colorKey === undefined) {
    return { width, height, channels, pixels: data };
  }
  const colors = stride === 4 && !(data instanceof Uint16Array) ? opaqueColors(data) : null;
  if (colors !== null) return { width, height, channels, pixels: colors };
  const { bitDepth = 16, background = WHITE } = rendering;
  const is16Bit = data instanceof Uint16Array;
  const opaque = is16Bit ? 65_535 : WHITE;
  const white = is16Bit ? 2 ** bitDepth - 1 : WHITE;
  const base = background / WHITE;
  const pixels = new Uint8Array(width * height * channels);
  let min = opaque;
  let max = 0;
  let hasTransparency = false;
  for (let from = 0, to = 0; from < data.length; from += stride) {
    const isKeyed = colorKey !== undefined && hasColor(data, from, colorKey);
    const alpha = isKeyed ? 0 : stride > channels ? data[from + channels]! / opaque : 1;
    hasTransparency ||= alpha < 1;
    for (let channel = 0; channel < channels; channel++) {
      const sample = data[from + channel]!;
      pixels[to++] = Math.round(WHITE * (base + (Math.min(sample / white, 1) - base) * alpha));
      // Nearly transparent pixels keep arbitrary colors after resampling or lossy compression.
      if (alpha < 1 / 8) continue;
      if (sample < min) min = sample;
      if (sample > max) max = sample;
    }
  }
  const scaled = (sample: number) => WHITE * Math.min(sample / white, 1);
  return {
    width,
    height,
    channels,
    pixels,
    ...(is16Bit && { peak: max }),
    ...(hasTransparency && min <= max && { foreground: { min: scaled(min), max: scaled(max) } }),
  };
}

/** Returns the colors of RGBA pixels, or null unless all are opaque. */
function opaqueColors(data: Uint8Array | Uint8ClampedArray): Uint8Array | null {
  const colors = new Uint8Array((data.length / 4) * 3 + 1);
  const source = new DataView(data.buffer, data.byteOffset, data.length);
  const target = new DataView(colors.buffer);
  for (let from = 0, to = 0; from < data.length; from += 4, to += 3) {
    const pixel = source.getInt32(from, true);
    if (pixel >>> 24 !== WHITE) return null;
    // The next pixel overwrites the alpha.
    target.setInt32(to, pixel, true);
  }
  return colors.subarray(0, -1);
}

function hasColor(data: Raster['data'], pixel: number, color: Uint16Array): boolean {
  for (let channel = 0; channel < color.length; channel++) if (data[pixel + channel] !== color[channel]) return false;
  return true;
}

/** Whether an image's foreground is indistinguishable from the given background. */
export function isInvisibleOn(background: number, { foreground }: Pick<RenderedImage, 'foreground'>): boolean {
  if (foreground === undefined) return false;
  return foreground.min > background - MIN_CONTRAST && foreground.max < background + MIN_CONTRAST;
}
