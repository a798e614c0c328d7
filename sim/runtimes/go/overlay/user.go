// Added to package os/user.

package user

import (
	"io"
	"os"
	"strings"
)

var simDefaults = map[string]string{
	userFile:  "root:x:0:0:root:/root:/bin/sh\napp:x:1000:1000::/home:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n",
	groupFile: "root:x:0:\napp:x:1000:\nnogroup:x:65534:\n",
}

// simOrDefault takes the result of opening a database, and supplies one if the machine's disk has none.
func simOrDefault(file *os.File, err error) (io.ReadCloser, error) {
	if failure, ok := err.(*os.PathError); ok && os.IsNotExist(err) {
		return io.NopCloser(strings.NewReader(simDefaults[failure.Path])), nil
	}
	return file, err
}
