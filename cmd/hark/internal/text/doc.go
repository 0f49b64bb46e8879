// Package text is the catalogue of the messages that the hark command prints, in
// English and in Chinese. It also aligns texts and makes them safe to print on a
// terminal. The help of a flag is not here, but next to its definition.
//
// A Message holds both languages. A test checks that both have the same
// placeholders, and that every call names exactly these.
//
// A message whose name begins with Try is a hint. It is printed after "try: ",
// below an error or a warning.
//
// Messages of kubectl stay in kubectl's words in both languages, because people
// search for them. Keys of documents, reasons and event types are not in the
// catalogue.
package text
