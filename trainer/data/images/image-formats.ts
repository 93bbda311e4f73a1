/** File signatures, matched against the first bytes as Latin-1. They are used because extensions are often wrong. */
const SIGNATURES: readonly (readonly [string, RegExp])[] = [
  ['PNG', /^\x89PNG/],
  ['JPEG', /^\xff\xd8/],
  ['WebP', /^RIFF.{4}WEBP/s],
  ['BMP', /^BM.{13}\0/s],
  ['GIF', /^GIF8/],
  ['TIFF', /^(II[*+]\0|MM\0[*+])/],
  ['AVIF', /^.{4}ftypavi[fs]/s],
  ['HEIC', /^.{4}ftyp(hei[cxms]|hev[cx]|m[is]f1)/s],
  ['JPEG 2000', /^(\0{3}\fjP {2}|\xff\x4f\xff\x51)/],
  ['JPEG XL', /^(\0{3}\fJXL |\xff\n)/],
  ['Netpbm', /^P[1-6]\s+[\d#]/],
];
export const SIGNATURE_BYTES = 16;

const SUPPORTED_EXTENSION = /\.(png|jpe?g|jpe|jfif|webp|bmp|dib)$/i;
const UNSUPPORTED_EXTENSION =
  /\.(gif|tiff?|hei[cf]|avif|jp2|jxl|p[bgpn]m|svg|dcm|psd|exr|tga|pcx|dng|cr[23]|nef|arw|raf|orf|rw2)$/i;

/** The supported formats, as listed in messages. */
export const SUPPORTED_FORMATS = 'PNG, JPEG, WebP or BMP';

/** Detects the image format from the first bytes of a file. Returns undefined if the file is not an image. */
export function imageFormat(head: Uint8Array): string | undefined {
  const text = String.fromCharCode(...head.subarray(0, SIGNATURE_BYTES));
  return SIGNATURES.find(([, signature]) => signature.test(text))?.[0];
}

export function isSupportedFormat(format: string): boolean {
  return ['PNG', 'JPEG', 'WebP', 'BMP'].includes(format);
}

/** Whether a file name has the extension of a supported image format. */
export function isSupportedImageName(name: string): boolean {
  return SUPPORTED_EXTENSION.test(name);
}

/** Whether a file name has the extension of any image format. */
export function isImageName(name: string): boolean {
  return SUPPORTED_EXTENSION.test(name) || UNSUPPORTED_EXTENSION.test(name);
}
