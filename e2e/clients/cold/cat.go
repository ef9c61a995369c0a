// Prints the files that the arguments name, with the Go client.
package main

import (
	"io"
	"log"
	"os"

	"github.com/colinmarc/hdfs/v2"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	client := must(hdfs.New(""))
	for _, path := range os.Args[1:] {
		must(io.Copy(os.Stdout, must(client.Open(path))))
	}
}
