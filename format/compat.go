package format

// AdviceUTF8 is advice for a text that is not UTF-8.
//
// Deprecated: It names one encoding for every text. File sources suggest those that fit the file.
const AdviceUTF8 = "convert the file to UTF-8, for example with iconv -f WINDOWS-1252 -t UTF-8, or name its encoding, as in --encoding windows-1252"
