module katakv/kit

go 1.26
