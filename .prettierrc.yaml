printWidth: 100
singleQuote: true
arrowParens: avoid
# Whitespace in the HTML templates is rendered, so the formatter must not change it.
embeddedLanguageFormatting: 'off'
