// Turns a family's photo into a small JPEG, on the device. Only the pixels are kept: no place, time or camera.

/* global fromBase64url, joined -- bytes.js */
/* global el -- elements.js */
/* global Wrong -- frame.js */
/* global t -- words.js */
/* exported readPicture, smallPhoto */

const PHOTO_BYTES_MAX = 120000; // as at the node
const PHOTO_SIDES = [1600, 1400, 1200, 1000, 800, 600, 400];
const PHOTO_QUALITIES = [0.7, 0.5];

// Returns the image in a file input. The page's policy allows data: addresses, and no blob: addresses.
function readPicture(input) {
  return new Promise((resolve, reject) => {
    const unusable = t("This file cannot be opened as a picture. Take a photo instead.");
    const error = () => reject(new Wrong(unusable, input));
    const image = el("img", {load: () => resolve(image), error});
    const reader = new FileReader();
    reader.addEventListener("load", () => (image.src = reader.result));
    reader.addEventListener("error", error);
    reader.readAsDataURL(input.files[0]);
  });
}

// Returns {bytes, address} of the sharpest JPEG that is small enough. `turns` counts quarter turns to the right.
// Browsers since 2020 draw a photo upright by themselves; on older ones the family turns it.
function smallPhoto(image, turns) {
  for (const side of PHOTO_SIDES) {
    const canvas = canvasWith(image, side, turns);
    for (const quality of PHOTO_QUALITIES) {
      const address = canvas.toDataURL("image/jpeg", quality);
      const bytes = withoutMetadata(fromBase64url(address.split(",")[1]));
      if (address.startsWith("data:image/jpeg") && bytes.length <= PHOTO_BYTES_MAX) return {bytes, address};
    }
  }
  throw new Wrong(t("This browser cannot make the photo small enough. Try another phone or a computer."));
}

function canvasWith(image, side, turns) {
  const scale = Math.min(1, side / Math.max(image.width, image.height));
  const [width, height] = [image.width, image.height].map((length) => Math.ceil(length * scale));
  const canvas = el("canvas", turns % 2 ? {width: height, height: width} : {width, height});
  const pen = canvas.getContext("2d");
  pen.fillStyle = "#fff"; // what is transparent would be black in a JPEG
  pen.fillRect(0, 0, canvas.width, canvas.height);
  pen.imageSmoothingQuality = "high";
  pen.translate(canvas.width / 2, canvas.height / 2);
  pen.rotate((turns * Math.PI) / 2);
  pen.drawImage(image, -width / 2, -height / 2, width, height);
  return canvas;
}

// Drops the segments APP1 to APP15 and comments, in which some browsers describe the device (ITU-T T.81, annex B).
function withoutMetadata(jpeg) {
  const START_OF_SCAN = 0xda;
  const kept = [jpeg.subarray(0, 2)];
  let at = 2;
  while (at < jpeg.length && jpeg[at + 1] !== START_OF_SCAN) {
    const end = at + 2 + jpeg[at + 2] * 256 + jpeg[at + 3];
    if (jpeg[at + 1] <= 0xe0) kept.push(jpeg.subarray(at, end));
    at = end;
  }
  return joined(...kept, jpeg.subarray(at));
}
